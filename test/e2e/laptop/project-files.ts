/** The files that the user of the laptop writes. */

/** A Node.js service whose build downloads a package and a page. It answers with its name and with both. */
export function projectFiles(name: string): Record<string, string> {
  return {
    [`${name}/Dockerfile`]: `FROM node:26-slim
WORKDIR /app
COPY package.json .
RUN npm install yaml && wget -O page.txt 'http://www.test/?${name}'
COPY --chown=node:node server.mjs .
USER node
CMD ["node", "server.mjs"]
`,
    [`${name}/package.json`]: JSON.stringify({ name }),
    [`${name}/server.mjs`]: `import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { stringify } from 'yaml';

const text = stringify({ ${name}: readFileSync('page.txt', 'utf8').trim(), uid: process.getuid() });
createServer((request, response) => response.end(text)).listen(3000);
process.on('SIGTERM', () => process.exit());
`,
  };
}

export const answerOf = (name: string): string => `${name}: hello from www.test\nuid: 1000`;

export const productionCompose = `services:
  shop:
    build: .
    restart: unless-stopped
    expose: [3000]
    x-gantry: {hosts: [shop.localhost]}
`;

export const developmentCompose = `services:
  api:
    build: .
    restart: unless-stopped
    ports: ["3000:3000"]
  front:
    image: nginx
    restart: unless-stopped
    ports: ["8081:80"]
    volumes: ["./public:/usr/share/nginx/html:ro"]
`;

export const database = `apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: postgres
          image: postgres:16
          env: [{name: POSTGRES_PASSWORD, value: example}]
          readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 512Mi}}}
`;

/** The Pod `client` may reach DNS and the Pods of `web`, and nothing else. */
export const clientPolicy = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: client}
spec:
  podSelector: {matchLabels: {run: client}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app: web}}}]
    - ports: [{port: 53, protocol: UDP}]
`;
