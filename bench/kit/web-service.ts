/** A web service behind a Gateway and an Ingress on simulated machines, and a steady load for it. */
import { once } from 'node:events';
import { join } from 'node:path';
import type { SeparateMachine } from '../../test/kit/world/separate-machine.ts';
import type { RequestResult } from './steady-load.ts';

export const gatewayAddress = '198.51.100.200';

/** The backend's script. The server exits immediately on SIGTERM, without draining connections. */
const serve = `printf 'defaults\\n mode http\\n timeout client 60s\\nfrontend web\\n bind :8080\\n http-request return status 200 content-type text/plain string ok\\n' > /tmp/cfg
exec haproxy -db -f /tmp/cfg`;
const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 1 };
const template = (taskSpec: object) => ({
  metadata: { labels: { app: 'web' } },
  spec: {
    hostNetwork: false,
    containers: [{ name: 'main', command: ['sh', '-c', serve], readinessProbe }],
    ...taskSpec,
  },
});
const object = (apiVersion: string, kind: string, spec: object) => ({
  apiVersion,
  kind,
  metadata: { name: 'web' },
  spec,
});
const gatewayApi = 'gateway.networking.k8s.io/v1';

/** `taskSpec` adds fields to the spec of the backend's tasks. */
export const webObjects = (taskSpec: object = {}, replicas = 4): { kind: string }[] => [
  object('gantry.dev/v1', 'Job', {
    type: 'Service',
    replicas,
    update: { maxSurge: 1 },
    template: template(taskSpec),
  }),
  object('v1', 'Service', { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080 }] }),
  object('networking.k8s.io/v1', 'Ingress', {
    defaultBackend: { service: { name: 'web', port: { number: 80 } } },
  }),
  object(gatewayApi, 'Gateway', {
    gatewayClassName: 'gantry',
    listeners: [{ name: 'http', port: 80, protocol: 'HTTP' }],
  }),
  object(gatewayApi, 'HTTPRoute', {
    parentRefs: [{ name: 'web' }],
    rules: [{ backendRefs: [{ name: 'web', port: 80 }] }],
  }),
];

/** Starts the load generator. Resolves with a function that stops it and returns the results. */
export async function startLoad(
  from: Pick<SeparateMachine, 'start'>,
  url: string,
): Promise<(fromMs: number) => Promise<RequestResult[]>> {
  const running = from.start(process.execPath, join(import.meta.dirname, 'steady-load.ts'), url);
  await once(running.stdout, 'data');
  return async (fromMs) => {
    running.stdin.end(String(fromMs));
    return JSON.parse((await running).stdout.split('\n').at(-1) ?? '');
  };
}
