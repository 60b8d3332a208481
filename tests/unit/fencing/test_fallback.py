"""Pacemaker has time to wait for the watchdog after a fence device has timed out."""

import pytest

from webha.fencing.devices import FenceDevice, build_fencing_cib
from webha.fencing.fallback import FallbackLimits


def build_cib(options, sbd_timeout=5, stonith_timeout=None, sbd_nodes=("web1",), debian=13):
    device = FenceDevice("web1", "fence_ipmilan", options)
    return build_fencing_cib([device], [device.id], sbd_nodes, sbd_timeout, FallbackLimits(debian, stonith_timeout))


@pytest.mark.parametrize("debian", [12, 13])
@pytest.mark.parametrize("sbd_timeout", [5, 7, 30])
@pytest.mark.parametrize("configured", [10, 60, 72, 400])
def test_fencing_timeouts_leave_time_to_fall_back_to_the_sbd_watchdog(configured, sbd_timeout, debian):
    cib = build_cib({"pcmk_reboot_timeout": f"{configured}s"}, sbd_timeout, debian=debian)
    seconds = int(cib.primitives[0].overrides["pcmk_reboot_timeout"].removesuffix("s"))
    assert [level.device for level in cib.fencing_levels] == ["webha-fence-web1", "watchdog"]
    assert configured <= seconds < 1.2 * int(cib.properties.get("stonith-timeout", "60s").removesuffix("s"))
    assert seconds == configured if debian == 13 else seconds + 2 * sbd_timeout < 1.2 * seconds


@pytest.mark.parametrize(("sbd_timeout", "expected"), [(5, None), (7, "80s")])
def test_fencing_timeout_on_debian_12_is_raised_only_if_sbd_needs_more_than_the_default(sbd_timeout, expected):
    cib = build_cib({}, sbd_timeout, debian=12)
    assert cib.primitives[0].overrides.get("pcmk_reboot_timeout") == cib.properties.get("stonith-timeout") == expected


def test_fence_device_delay_is_added_to_the_stonith_timeout():
    assert build_cib({"pcmk_delay_base": "20s"}).properties["stonith-timeout"] == "80s"


def test_configured_stonith_timeout_is_kept_if_long_enough_and_refused_if_too_short():
    assert "stonith-timeout" not in build_cib({"pcmk_reboot_timeout": "90"}, stonith_timeout="2min").properties
    with pytest.raises(ValueError, match="web1 may take 90 s, but cluster_properties has stonith-timeout 60s"):
        build_cib({"pcmk_reboot_timeout": "90"}, stonith_timeout="60s")


def test_fence_device_without_sbd_gets_no_extra_timeouts_or_fencing_levels():
    cib = build_cib({"pcmk_reboot_timeout": "90"}, stonith_timeout="60s", sbd_nodes=())
    (device,) = cib.primitives
    assert (device.overrides, device.meta, cib.fencing_levels) == ({"pcmk_reboot_timeout": "90"}, {}, ())
