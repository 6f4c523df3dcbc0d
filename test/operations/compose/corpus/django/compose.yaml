x-app: &app
  build:
    context: .
    dockerfile: docker/Dockerfile
    args:
      - PYTHON_VERSION=3.12
      - USER
  env_file: app.env
  environment: &env
    DEBUG: False
    REDIS_URL: redis://redis:6379/0
x-restart: &restart
  restart: unless-stopped

services:
  web:
    <<: [*app, *restart]
    command: >
      sh -c "python manage.py collectstatic --noinput &&
             gunicorn site.wsgi -w $$(nproc) -b 0.0.0.0:8000"
    volumes: [static:/app/static]
  celery_worker:
    command: celery -A site worker -l info
    environment:
      <<: *env
      DEBUG: 1
    <<: *app
    volumes: [media:/app/media]
  nginx:
    image: nginx:1.27-alpine
    volumes:
      - static:/srv/static:ro
      - media:/srv/media:ro
  redis:
    image: "redis:alpine"
volumes:
  static:
  media:
