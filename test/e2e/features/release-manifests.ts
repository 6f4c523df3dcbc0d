/** The manifests of the tests of releases. */
import { manifest } from './test-namespace.ts';

/** Returns a server that is always ready, and responds to every request with the status. */
export function serverTemplate(name: string, status: number, resources = {}): object {
  const script = `printf 'global\\n maxconn 100\\ndefaults\\n mode http\\n timeout client 60s\\nfrontend web\\n bind :8080\\n http-request return status ${status}\\n' > /tmp/cfg
exec haproxy -db -f /tmp/cfg`;
  const container = {
    name: 'main',
    command: ['sh', '-c', script],
    ports: [{ name: 'http', containerPort: 8080 }],
    readinessProbe: { tcpSocket: { port: 'http' }, periodSeconds: 1 },
    resources,
  };
  return { metadata: { labels: { app: name } }, spec: { hostNetwork: false, containers: [container] } };
}

/** Returns a Service job or a Deployment with three replicas, and with the given settings for its updates. */
export function serviceManifest(
  kind: string,
  name: string,
  { template, ...update }: Record<string, unknown>,
): object {
  const spec = { replicas: 3, template };
  if (kind === 'job')
    return {
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name },
      spec: { ...spec, type: 'Service', update },
    };
  const annotations = {
    'gantry.dev/release': JSON.stringify(update['release']),
    'gantry.dev/resize': update['resize'],
  };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, annotations },
    spec: { ...spec, selector: { matchLabels: { app: name } } },
  };
}

/** Returns a Deployment that sleeps. A broken one never becomes ready, and soon exceeds its progress deadline. */
export function sleepingDeployment(
  name: string,
  image: string,
  { seconds = 1000, replicas = 1, isBroken = false } = {},
): object {
  const labels = { app: name };
  const readinessProbe = isBroken ? { exec: { command: ['false'] } } : undefined;
  const containers = [{ name: 'main', image, command: ['sleep', `${seconds}`], readinessProbe }];
  const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 1, containers } };
  const spec = {
    replicas,
    progressDeadlineSeconds: isBroken ? 10 : 600,
    selector: { matchLabels: labels },
    template,
  };
  return manifest('apps/v1', 'Deployment', name, { spec });
}

export const imagePolicy = (name: string, spec: object): object =>
  manifest('gantry.dev/v1', 'ImagePolicy', name, { spec });
