services:
  db:
    image: mariadb:11
    environment:
      MARIADB_ROOT_PASSWORD_FILE: /run/secrets/db_password
    secrets:
      - db_password
      - {source: owner, target: owner.txt, mode: 0440}
      - licence
    configs:
      - source: tuning
        target: /etc/mysql/conf.d/tuning.cnf
secrets:
  db_password: {file: ./password.txt}
  owner: {environment: USER}
  licence: {external: true}
configs:
  tuning:
    content: |
      [mysqld]
      max_connections=${CONNECTIONS:-50}
