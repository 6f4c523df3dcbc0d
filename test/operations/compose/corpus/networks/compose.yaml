services:
  laravel.test:
    image: sail/app:8.3
    networks: [front, back]
    links: ["mysql:database"]
    extra_hosts:
      - 'host.docker.internal:host-gateway'
      - 'legacy=192.0.2.7'
  mysql:
    image: mysql:8
    networks:
      back:
        aliases: [db.internal]
  edge:
    image: caddy:2
    networks: [front]
networks:
  front: {driver: bridge}
  back: {internal: true}
