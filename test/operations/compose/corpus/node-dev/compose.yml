services:
  app:
    build: {context: ./app, target: development}
    user: node
    init: true
    working_dir: /usr/src/app
    stdin_open: true
    tty: true
    volumes:
      - ./app:/usr/src/app:cached
      - /usr/src/app/node_modules
    ports:
      - '3000:3000'
      - '127.0.0.1:9229:9229' # debugger
    develop:
      watch:
        - {action: rebuild, path: package.json}
