services:
  web:
    build: .
    command: >
      sh -c 'echo $$(cat /greeting; wget -qO- http://data_store:7000/seed http://data_store:7000/schema) > /www/index.html
      && exec httpd -f -p 80 -h /www'
    init: true
    ports: ["80"]
    volumes: [./greeting.txt:/greeting]
    depends_on:
      migrate: {condition: service_completed_successfully}
  migrate:
    build: .
    command: sh /migrate.sh
    user: store
    volumes: [data:/data]
    depends_on:
      data_store: {condition: service_healthy}
  data_store:
    build: .
    # Like the stock database images, it starts as root and drops its privileges.
    command: sh -c 'chown store /data && exec httpd -f -p 7000 -h /data -u 70:70'
    init: true
    volumes: [data:/data]
    healthcheck:
      test: wget -qO- http://data_store:7000/seed
volumes:
  data:
