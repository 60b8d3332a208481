"""The virtual IP: its placement, release and handover (how-to §2.3.3-2.3.4)."""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("vip")
