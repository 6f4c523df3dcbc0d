/** Generates metrics.md. */

import { apiVersionOf } from '../../api/kinds/names.ts';
import { statePath } from '../../api/server/state-metrics/state-metrics.ts';
import { trafficMetricsPath } from '../../controllers/networking/ingress/proxy/metrics.ts';
import { proxyPorts } from '../../controllers/networking/ingress/proxy-job.ts';
import { anchor, code, codeList, page, paragraph, sentence, table } from './markdown.ts';
import {
  agentFamilies,
  apiServerFamilies,
  containerFamilies,
  type MetricFamily,
  probeFamilies,
  resourceFamilies,
  routeFamilies,
  schedulerFamilies,
  stateFamilies,
  trafficFamilies,
} from './metric-families.ts';

const agent = 'Node agent';

export async function metricsPage(): Promise<string> {
  const endpoints = [
    {
      title: 'API server metrics',
      server: 'API server',
      path: '/metrics',
      note: 'Where Kubernetes has an equivalent metric, the name and labels match.',
      blocks: [familyTable(await apiServerFamilies())],
    },
    {
      title: 'Object state metrics',
      server: 'API server',
      path: statePath,
      note: 'The `kube_` metrics have the names and labels of kube-state-metrics. Tasks are reported as pods.',
      blocks: stateFamilies().flatMap(({ kind, commonLabels, families }) => [
        `### ${kind.kind} (${apiVersionOf(kind)})`,
        `Labels on every series: ${codeList(commonLabels)}.`,
        familyTable(families),
      ]),
    },
    {
      title: 'Scheduler metrics',
      server: 'Scheduler',
      path: '/metrics',
      note: `The scheduler serves metrics only if it has \`--metrics-address\`. \`gantry up\` sets this flag,
        and \`gantry server\` does not.`,
      blocks: [familyTable(schedulerFamilies())],
    },
    {
      title: 'Node agent metrics',
      server: agent,
      path: '/metrics',
      note: 'The API server also serves each path of a node agent below `/api/v1/nodes/NODE/proxy`.',
      blocks: [familyTable(agentFamilies())],
    },
    {
      title: 'Container metrics (cAdvisor)',
      server: agent,
      path: '/metrics/cadvisor',
      note: 'A series with `container=""` covers a whole task, and a series with `id="/"` covers the node.',
      blocks: [familyTable(containerFamilies())],
    },
    {
      title: 'Resource metrics',
      server: agent,
      path: '/metrics/resource',
      note: "These match the kubelet's resource metrics. Tasks are reported as pods.",
      blocks: [familyTable(resourceFamilies())],
    },
    {
      title: 'Container probe metrics',
      server: agent,
      path: '/metrics/probes',
      note: 'These count the startup, liveness and readiness probes of containers.',
      blocks: [familyTable(probeFamilies())],
    },
    {
      title: 'Ingress and Gateway metrics',
      server: `Each proxy, on port ${proxyPorts.metrics}`,
      path: '/metrics/routes',
      note: `The request needs the proxy's bearer token. \`/metrics\` on the same port serves HAProxy's
        built-in metrics, which are not listed here.`,
      blocks: [familyTable(routeFamilies())],
    },
    {
      title: 'Traffic metrics',
      server: `Each proxy, on port ${proxyPorts.metrics}`,
      path: trafficMetricsPath,
      note: `The request needs the proxy's bearer token. These counters survive a reload of HAProxy. A series
        disappears after an hour without requests.`,
      blocks: [familyTable(trafficFamilies())],
    },
  ];
  return page('Metrics reference', 'the code that serves the metrics', [
    paragraph(`These endpoints serve metrics in the Prometheus text format. The controllers and the dashboard
      serve none. The Mesos master serves Mesos's JSON format at \`/metrics/snapshot\`. For port numbers, see
      [Ports and protocols](ports.md).`),
    table(
      ['Metrics', 'Served by', 'Path'],
      endpoints.map(({ title, server, path }) => [`[${title}](${anchor(title)})`, server, code(path)]),
    ),
    ...endpoints.flatMap(({ title, path, note, blocks }) => [
      `## ${title}`,
      paragraph(`Path: ${code(path)}. ${note}`),
      ...blocks,
    ]),
  ]);
}

function familyTable(families: readonly MetricFamily[]): string {
  return table(
    ['Metric', 'Type', 'Labels', 'Description'],
    families.map(({ name, type, labels, help }) => [code(name), type, codeList(labels), sentence(help)]),
  );
}
