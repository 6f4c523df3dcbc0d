/**
 * The job of the way in: a task with HAProxy and `gantry-ingress` on each node. It is made once and then left as people want it,
 * say with a node selector. Pure.
 */

import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { apiAccessPath } from '../../api/kinds/names.ts';
import { ingressProxy } from '../../api/kinds/networking/ingress-names.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { proxyRequests } from '../../api/kinds/services/gateway-proxies.ts';
import type { Draft } from '../../client/client.ts';

const volumeMounts = [{ name: 'run', mountPath: '/run/ingress' }];
const noRights = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } };

/** What it listens on; taken from the node. */
export const proxyPorts = { http: 80, https: 443, metrics: 8404 };

const routesProgram = 'gantry-ingress';

export const isProxy = ({ metadata }: Task): boolean =>
  metadata.namespace === ingressProxy.namespace && metadata.labels?.[jobNameLabel] === ingressProxy.name;

/** People may have had a job of this name before: that is not to be started and stopped for us. */
export function isProxyJob({ spec }: Job): boolean {
  return spec.template.spec.containers.some(({ command = [] }) => command[0] === routesProgram);
}

/** It begins with the routes there are: its program comes to life before it does. */
const startProxy = `PATH=$PATH:/usr/sbin
command -v haproxy >/dev/null || { echo "this node has no haproxy: install the package haproxy" >&2; exit 1; }
until [ -s /run/ingress/haproxy.cfg ]; do sleep 0.1; done
exec haproxy -W -db -S /run/ingress/master.sock,mode,600 -f /run/ingress/haproxy.cfg`;

interface ProxyTask {
  ports: Readonly<Record<string, number>>;
  /** What the program beside HAProxy is told. */
  words?: readonly string[];
  /** Default: the network of the node. */
  hostNetwork?: boolean;
  /** How long it goes on when it is to end. */
  lingerSeconds?: number;
}

export const proxyTemplate = ({ ports, words = [], hostNetwork, lingerSeconds }: ProxyTask) => ({
  metadata: {
    annotations: { 'prometheus.io/scrape': 'true', 'prometheus.io/port': `${proxyPorts.metrics}` },
  },
  spec: {
    serviceAccountName: ingressProxy.name,
    ...(hostNetwork === undefined ? {} : { hostNetwork }),
    // Requests under way may end.
    terminationGracePeriodSeconds: 30,
    volumes: [
      { name: 'run', emptyDir: { medium: 'Memory' } },
      { name: 'nothing', emptyDir: {} },
    ],
    containers: [
      {
        name: 'proxy',
        command: ['sh', '-c', startProxy],
        ports: Object.entries(ports).map(([name, containerPort]) => ({ name, containerPort })),
        resources: { requests: proxyRequests.proxy },
        // SIGTERM would end it with the requests it has.
        lifecycle: {
          stopSignal: 'SIGUSR1',
          ...(lingerSeconds ? { preStop: { sleep: { seconds: lingerSeconds } } } : {}),
        },
        readinessProbe: { httpGet: { path: '/', port: 'metrics' }, periodSeconds: 2 },
        securityContext: {
          ...noRights,
          capabilities: { drop: ['ALL'], add: ['NET_BIND_SERVICE', 'SETUID', 'SETGID', 'KILL'] },
        },
        terminationMessagePolicy: 'FallbackToLogsOnError',
        // What strangers talk to gets no token.
        volumeMounts: [...volumeMounts, { name: 'nothing', mountPath: apiAccessPath, readOnly: true }],
      },
      {
        name: 'routes',
        command: [routesProgram, ...words],
        resources: { requests: proxyRequests.routes },
        securityContext: noRights,
        terminationMessagePolicy: 'FallbackToLogsOnError',
        volumeMounts,
      },
    ],
  },
});

export const proxyJob = {
  metadata: { ...ingressProxy },
  spec: {
    type: 'PerNode',
    priorityClassName: 'system-cluster-critical',
    template: proxyTemplate({ ports: proxyPorts }),
  },
} as unknown as Draft<Job>;
