# Has the habits of real projects: anchors, fixed container names, published ports, restart policies, mounted folders.
x-program: &program
  build: .
  restart: always

x-server: &server
  <<: *program
  depends_on: [broker, proxy, reference]

services:
  broker:
    <<: *program
    container_name: broker
    command: broker
    ports: ["5555:5555"]
  proxy:
    <<: *program
    command: proxy
  reference:
    <<: *program
    command: reference
  first:
    <<: *server
    container_name: alfa
    command: server alfa
    volumes: ["./data/alfa:/data"]
  beta:
    <<: *server
    command: server beta
    volumes: ["beta-data:/data"]
  bot:
    <<: *program
    command: bot
    depends_on: [first, beta]
    deploy:
      replicas: 2

volumes:
  beta-data:
