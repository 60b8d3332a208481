# The cluster that deploy.py leaves, said in Ansible: the yardstick of `script/bench rerun`. On such a cluster it changes nothing.
#
# What it says of the state: packages, names, firewall, Galera, Apache with PHP, Corosync and Pacemaker, Gluster, Drupal, the resources.
# Left out: the project's own services, which watch and repair, and all refusals.
# {{ kept }} is a folder with the files of each node as they are now: the bench fetches them, so that they compare equal.
- name: Three nodes, one web server
  hosts: nodes
  vars:
    docroot: /var/www/html/drupal
  tasks:
    - name: The nodes know each other by name
      ansible.builtin.blockinfile:
        path: /etc/hosts
        marker: "# webha: {mark}"
        marker_begin: the cluster's nodes
        marker_end: end
        block: |
          {% for node in groups['nodes'] %}
          {{ hostvars[node].ansible_host }} {{ node }}.{{ domain }} {{ node }}
          {% endfor %}

    - name: Firewall package
      ansible.builtin.apt:
        name: nftables
        install_recommends: false

    - name: Firewall rules
      ansible.builtin.template:
        src: "{{ kept }}/etc/webha/firewall.nft"
        dest: /etc/webha/firewall.nft
      notify: Reload the firewall

    - name: Firewall is active
      ansible.builtin.systemd_service:
        name: webha-firewall.service
        state: started
        enabled: true

    - name: MariaDB and Galera packages
      ansible.builtin.apt:
        name: [mariadb-server, galera-4, mariadb-backup, rsync, socat]
        install_recommends: false

    - name: Galera's keys
      ansible.builtin.copy:
        src: "{{ kept }}{{ item.path }}"
        dest: "{{ item.path }}"
        group: "{{ item.group }}"
        mode: "{{ item.mode }}"
      loop:
        - {path: /etc/mysql/webha-node.pem, group: mysql, mode: "0640"}
        - {path: /etc/mysql/webha-ca.pem, group: root, mode: "0644"}

    - name: Galera configuration
      ansible.builtin.template:
        src: "{{ kept }}/etc/mysql/mariadb.conf.d/99-webha-galera.cnf"
        dest: /etc/mysql/mariadb.conf.d/99-webha-galera.cnf
        mode: "0644"

    - name: MariaDB runs
      ansible.builtin.systemd_service:
        name: mariadb.service
        state: started
        enabled: true

    - name: Every node is a synced member
      ansible.builtin.command: mariadb -NBe "SHOW STATUS LIKE 'wsrep_local_state_comment'"
      register: member
      changed_when: false
      check_mode: false
      until: "'Synced' in member.stdout"
      retries: 30
      delay: 2

    - name: Apache and PHP packages
      ansible.builtin.apt:
        name:
          - apache2
          - curl
          - openssl
          - php
          - libapache2-mod-php
          - php-cli
          - php-gd
          - php-mysql
          - php-xml
          - php-mbstring
          - php-curl
          - php-zip
          - php-intl
          - php-apcu
        install_recommends: false

    - name: Apache modules
      ansible.builtin.command: a2enmod rewrite headers expires status ssl
      register: modules
      changed_when: "'Enabling module' in modules.stdout"

    - name: PHP settings and the site's virtual hosts
      ansible.builtin.template:
        src: "{{ kept }}{{ item }}"
        dest: "{{ item }}"
        mode: "0644"
      loop:
        - "/etc/php/{{ php }}/apache2/conf.d/90-webha.ini"
        - /etc/apache2/sites-available/webha.conf
        - /etc/apache2/sites-available/webha-health.conf
        - /etc/apache2/conf-available/webha-protection.conf
      notify: Reload Apache

    - name: The site's key and certificate
      ansible.builtin.copy:
        src: "{{ kept }}/etc/apache2/webha-site.pem"
        dest: /etc/apache2/webha-site.pem
        mode: "0600"
      notify: Reload Apache

    - name: Sites are enabled
      ansible.builtin.file:
        src: "../sites-available/{{ item }}.conf"
        dest: "/etc/apache2/sites-enabled/{{ item }}.conf"
        state: link
      loop: [webha, webha-health]
      notify: Reload Apache

    - name: Corosync and Pacemaker packages
      ansible.builtin.apt:
        name: [corosync, pacemaker, pacemaker-cli-utils, crmsh, resource-agents, iputils-arping, logrotate]
        install_recommends: false

    - name: Corosync's key
      ansible.builtin.copy:
        src: "{{ kept }}/etc/corosync/authkey"
        dest: /etc/corosync/authkey
        mode: "0400"

    - name: Corosync configuration
      ansible.builtin.template:
        src: "{{ kept }}/etc/corosync/corosync.conf"
        dest: /etc/corosync/corosync.conf
        mode: "0644"

    - name: Gluster packages
      ansible.builtin.apt:
        name: [glusterfs-server, glusterfs-client, attr]
        install_recommends: false

    - name: Corosync, Pacemaker and Gluster run
      ansible.builtin.systemd_service:
        name: "{{ item }}"
        state: started
        enabled: true
      loop: [corosync.service, pacemaker.service, glusterd.service]

    - name: Gluster pool
      ansible.builtin.command: "gluster peer probe {{ item }}"
      loop: "{{ groups['nodes'][1:] }}"
      register: probed
      changed_when: "'already' not in probed.stdout"
      run_once: true

    - name: Gluster volume
      ansible.builtin.command:
        cmd: >-
          gluster --mode=script volume create fs_ha replica 3
          {% for node in groups['nodes'] %}{{ node }}:/gluster {% endfor %} force
        creates: /var/lib/glusterd/vols/fs_ha
      run_once: true

    - name: Unit of the mount
      ansible.builtin.template:
        src: "{{ kept }}/etc/systemd/system/var-www-html-drupal.mount"
        dest: /etc/systemd/system/var-www-html-drupal.mount
        mode: "0644"
      register: unit

    - name: The volume is mounted at the docroot
      ansible.builtin.systemd_service:
        name: var-www-html-drupal.mount
        state: started
        enabled: true
        daemon_reload: "{{ unit is changed }}"

    - name: Drupal's database and account
      ansible.builtin.command: >-
        mariadb -e "CREATE DATABASE IF NOT EXISTS drupal; CREATE USER IF NOT EXISTS drupal@localhost"
      changed_when: false
      run_once: true

    - name: Drupal's code
      ansible.builtin.unarchive:
        src: /var/tmp/drupal.tar.gz
        dest: "{{ docroot }}"
        remote_src: true
        extra_opts: [--strip-components=1]
        creates: "{{ docroot }}/index.php"
      run_once: true

    - name: Drupal's settings
      ansible.builtin.template:
        src: "{{ kept }}{{ docroot }}/sites/default/settings.php"
        dest: "{{ docroot }}/sites/default/settings.php"
      run_once: true

    - name: Resources of the cluster are configured
      ansible.builtin.command: crm configure show HA_VIP WebServer
      register: resources
      changed_when: false
      check_mode: false
      run_once: true

    - name: The page is served
      ansible.builtin.uri:
        url: "http://{{ vip }}/"
      run_once: true

  handlers:
    - name: Reload the firewall
      ansible.builtin.systemd_service:
        name: webha-firewall.service
        state: reloaded

    - name: Reload Apache
      ansible.builtin.systemd_service:
        name: apache2.service
        state: reloaded
