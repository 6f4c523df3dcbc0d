name: ${STACK:-demo}
services:
  app:
    image: ${REGISTRY-registry.example.com}/app:${TAG:?set TAG}
    ports: ["${PORT:-80}:80"]
    user: "${APP_UID:-1000}:${APP_GID:-1000}"
    environment:
      - USER
      - NOT_SET
      - BLANK=
      - QUOTED="kept"
      - JAVA_OPTS=-Dx=1 -Dy=2
      - DEFAULTS=${EMPTY:-a},${EMPTY-b},${NOT_SET:-${ALSO_NOT:-$TAG}}
      - ALTERNATIVES=${TAG:+a},${EMPTY:+b},${EMPTY+c},${NOT_SET+d}
      - PRICE=5$ or $$5
      - JSON=${NOT_SET:-{"a":1}}
      - PROJECT=$COMPOSE_PROJECT_NAME/$MISSING
