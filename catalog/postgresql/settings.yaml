apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-scripts
data: ${{ files }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-environment
data:
  PATH: /usr/lib/postgresql/${{ parameters.version }}/bin:/usr/local/bin:/usr/bin:/bin
  LC_ALL: C
  HOME: /scratch
  TMPDIR: /scratch
  PGDATA: /data/postgresql
  PRIMARY: ${{ name }}.${{ ns }}.svc
  RESTORE_FROM: ${{ parameters.restoreFrom }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ${{ name }}-settings
data:
  patroni.yaml: |
    scope: ${{ name }}-patroni
    kubernetes:
      namespace: "${{ ns }}"
      labels: {postgresql: "${{ name }}"}
      scope_label: patroni
      # Patroni 3 and 4 have different defaults.
      leader_label_value: master
    restapi: {listen: "0.0.0.0:8008"}
    watchdog: {mode: "off"}
    bootstrap:
      initdb: [data-checksums, encoding: UTF8, locale: C, locale-provider: icu, icu-locale: und]
      post_bootstrap: sh /scripts/create-database.sh
      # These are the initial values. Change them later with patronictl edit-config.
      dcs:
        ttl: 20
        loop_wait: 2
        retry_timeout: 8
        failsafe_mode: true
        synchronous_mode: true
        synchronous_mode_strict: true
        slots:
          archive: {type: physical}
        postgresql: {use_pg_rewind: true}
    postgresql:
      listen: 0.0.0.0:5432
      data_dir: /data/postgresql
      pgpass: /scratch/pgpass
      use_unix_socket: true
      use_unix_socket_repl: true
      basebackup: {checkpoint: fast}
      # Patroni removes the data only while the primary answers, and then copies it again.
      remove_data_directory_on_rewind_failure: true
      authentication:
        superuser: {username: postgres}
        replication: {username: standby}
      pg_hba:
        - local all all trust
        - local replication all trust
        - hostssl replication standby all scram-sha-256
        - host all all all scram-sha-256
      parameters:
        unix_socket_directories: /scratch
        ssl: "on"
        ssl_cert_file: /scratch/tls.pem
        ssl_key_file: /scratch/tls.pem
  # member.py passes each of these to Patroni, unless the user has set it with patronictl edit-config. The limit on
  # slots keeps a member or an archiver that is down from filling the primary's volume.
  defaults.json: |
    {
      "shared_buffers": "${{ int(quantity(parameters.memory).asApproximateFloat()) / 4 / 1048576 }}MB",
      "max_wal_size": "${{ int(quantity(parameters.size).asApproximateFloat()) / 10 / 1048576 }}MB",
      "max_slot_wal_keep_size": "${{ int(quantity(parameters.size).asApproximateFloat()) / 4 / 1048576 }}MB",
      "wal_sender_timeout": "20s"
    }
