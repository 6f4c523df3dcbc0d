services:
  traefik:
    image: "traefik:v3.1"
    command:
      #- "--log.level=DEBUG"
      - "--providers.docker=true"
      - --entryPoints.web.address=:80
    security_opt: [no-new-privileges:true]
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
  whoami:
    image: traefik/whoami
    scale: 2
    labels:
      - "traefik.http.routers.whoami.rule=Host(`whoami.localhost`)"
