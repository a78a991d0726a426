x-program: &program
  build: .
  environment:
    HABITS: ${HABITS:-}

services:
  broker: { <<: *program, command: broker }
  proxy: { <<: *program, command: proxy }
  reference: { <<: *program, command: reference }
  s1: { <<: *program, command: server s1, volumes: ["./data/s1:/data"] }
  s2: { <<: *program, command: server s2, volumes: ["s2:/data"] }
  b1: { <<: *program, command: bot b1, depends_on: [s1, s2] }
  b2: { <<: *program, command: bot b2, depends_on: [s1, s2] }

volumes:
  s2:
