/**
 * Implements `gantry up --monitoring`, which runs Prometheus and Alertmanager as jobs, with the configuration
 * and alerts from docs/examples/monitoring. The jobs run the binaries installed on the host.
 */

import { constants } from 'node:fs';
import { access, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { ConfigMap, EndpointSlice } from '../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { LocalUrls } from './host-ports/local-urls.ts';

const namespace = 'monitoring';
const programs = ['prometheus', 'prometheus-alertmanager'];
/**
 * The host directories in which the Prometheus and Alertmanager binaries must be installed. Their tasks have
 * no container image, and such tasks find programs only in these directories.
 */
const programDirectories = ['/usr/local/bin', '/usr/bin', '/bin'];
const installLine = 'apt-get install -y --no-install-recommends prometheus prometheus-alertmanager';

/**
 * Checks that Prometheus and Alertmanager can run on this host. Otherwise throws an ApiError that explains
 * the fix.
 */
export async function requireMonitoring({ namespaces }: { namespaces: boolean }): Promise<void> {
  if (!namespaces)
    throw new ApiError(
      'BadRequest',
      "--monitoring requires nodes with their own network namespaces; run 'gantry up' as root on Linux, with --nodes set to 1 or more",
    );
  for (const program of programs) {
    const tries = programDirectories.map((directory) => access(join(directory, program), constants.X_OK));
    await Promise.any(tries).catch(() => {
      throw new ApiError(
        'ServiceUnavailable',
        `${program} is not installed; install it with: ${installLine}`,
      );
    });
  }
}

export interface MonitoringPlan {
  /**
   * The path of the `docs/examples/monitoring` directory, which holds the Prometheus and Alertmanager
   * manifests and configuration.
   */
  directory: string;
  nodes: readonly string[];
  client: Client;
}

/** Returns a YAML manifest with all monitoring objects. */
export async function monitoringManifest({ directory, nodes, client }: MonitoringPlan): Promise<string> {
  const read = (name: string): Promise<string> => readFile(join(directory, name), 'utf8');
  const [config, rules, alertmanager] = await Promise.all(
    ['prometheus.yml', 'rules.yml', 'alertmanager.yml'].map(read),
  );
  const objects = [await read('prometheus.yaml'), await read('jobs.yaml')]
    .flatMap((text) => parseAllDocuments(text).map((each) => each.toJS() as { kind: string; spec?: object }))
    // Skip the StatefulSet in the example monitoring manifests, because it would need to pull an image from a
    // registry. The objects in jobs.yaml take its place.
    .filter(({ kind }) => kind !== 'StatefulSet')
    // A load balancer gets a port on localhost.
    .map((each) =>
      each.kind === 'Service' ? { ...each, spec: { ...each.spec, type: 'LoadBalancer' } } : each,
    );
  const prometheusData = { 'prometheus.yml': withKnownTargets(config ?? '', nodes), 'rules.yml': rules };
  const all = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    configMap('prometheus', prometheusData),
    // Never overwrite an existing Alertmanager configuration, because the user edits it to set the alert
    // receivers.
    ...((await client.get(ConfigMap, { namespace, name: 'alertmanager' }).catch(undefinedIfNotFound))
      ? []
      : [configMap('alertmanager', { 'alertmanager.yml': alertmanager })]),
    ...objects,
  ];
  return all.map((object) => stringify(object)).join('---\n');
}

function configMap(name: string, data: Record<string, string | undefined>): object {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace }, data };
}

interface Discovering {
  kubernetes_sd_configs?: { role: string }[];
  static_configs?: { targets: string[]; labels?: Record<string, string> }[];
}

interface PrometheusConfig {
  alerting: { alertmanagers: Discovering[] };
  scrape_configs: Discovering[];
}

/**
 * Replaces Kubernetes service discovery with static targets in a Prometheus configuration. Debian's build of
 * Prometheus does not support that kind of discovery. In a local cluster, all targets except pods are known
 * in advance. Each static target gets the labels that discovery would have added.
 */
export function withKnownTargets(text: string, nodes: readonly string[]): string {
  const config = parse(text) as PrometheusConfig;
  const service = (target: string, name: string) => ({
    targets: [target],
    labels: { __meta_kubernetes_service_name: name },
  });
  const known: Record<string, Discovering['static_configs']> = {
    endpoints: [service('kubernetes.default.svc:443', 'kubernetes')],
    node: nodes.map((node) => ({ targets: [node], labels: { __meta_kubernetes_node_name: node } })),
  };
  const withStaticTargets = ({ kubernetes_sd_configs: found, ...rest }: Discovering): Discovering[] => {
    if (!found) return [rest];
    const targets = found.flatMap(({ role }) => known[role] ?? []);
    return targets.length === 0 ? [] : [{ ...rest, static_configs: targets }];
  };
  return stringify({
    ...config,
    alerting: {
      alertmanagers: [{ static_configs: [service(`alertmanager.${namespace}.svc:9093`, 'alertmanager')] }],
    },
    scrape_configs: config.scrape_configs.flatMap(withStaticTargets),
  });
}

/**
 * Returns the URLs of Prometheus and Alertmanager as one line each, such as `prometheus is at http://localhost:9090`.
 * Returns undefined until both have an endpoint and a port on localhost.
 */
export async function monitoringAddresses(
  client: Client,
  local: readonly LocalUrls[],
): Promise<string | undefined> {
  const { items } = await client.list(EndpointSlice, { namespace });
  const lines = ['prometheus', 'alertmanager'].map((name) => {
    const slice = items.find(({ metadata }) => metadata.labels?.[serviceNameLabel] === name);
    const url = local.find(
      (each) => each.kind === 'Service' && each.namespace === namespace && each.name === name,
    )?.urls[0];
    return slice?.endpoints?.[0] && url && `${name} is at ${url}\n`;
  });
  return lines.every(Boolean) ? lines.join('') : undefined;
}
