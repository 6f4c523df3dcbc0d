/** Takes a chart through its steps with one tool on a new cluster, and records the cluster's state after each. */
import { deployerAccount } from '../../../api/kinds/applications/application-names.ts';
import { ClusterRoleBinding, Namespace, ServiceAccount } from '../../../api/kinds/resources.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import type { AuditRecord } from '../../../api/server/access/audit.ts';
import type { Client } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { Discovery } from '../../../operations/objects/discovery.ts';
import type { TestAuthority } from '../../../test/kit/test-authority.ts';
import { endOfPod, type PodEnd } from '../pod-kubelet.ts';
import { startChartCluster } from './chart-cluster.ts';
import { idOf, isHook, type State, type Step } from './chart-state.ts';
import { type ChartTool, namespace, type Outcome, type ToolOptions } from './chart-tools.ts';
import { type ChartRepository, failingHook, marker, type Version } from './chart-versions.ts';

export interface ChartRun {
  states: State[];
  /** Set if a command did not end as it should. The run stops there. */
  failure?: string;
}

export interface RunOptions {
  name: string;
  pki: TestAuthority;
  repository: ChartRepository;
  home: string;
  startTool(options: ToolOptions): Promise<ChartTool>;
}

/** The cluster writes these objects without naming an owner. */
const derivedKinds = new Set(['Event', 'Endpoints', 'Lease', 'PersistentVolume', 'IPAddress']);

/** Marks the APIService that the API server registers for a definition. */
const automanagedLabel = 'kube-aggregator.kubernetes.io/automanaged';

/** The first Ingress makes the cluster generate this Secret. */
const proxyToken = 'Secret/kube-system/ingress-metrics';

async function listAll(client: Client): Promise<AnyObject[]> {
  const objects: AnyObject[] = [];
  for (const resource of await new Discovery(client, systemClock).all()) {
    const { apiVersion, kind, verbs } = resource;
    if (!verbs.includes('list') || !verbs.includes('create')) continue;
    for (const item of (await client.list(resource)).items) objects.push({ ...item, apiVersion, kind });
  }
  return objects;
}

/** Returns what a request did to a hook or to the marker. */
function hookEvent({ verb, code, dryRun, resource, name, requestObject }: AuditRecord): string[] {
  if (dryRun || code >= 300) return [];
  const object = requestObject as AnyObject | undefined;
  if (verb === 'delete') return name === marker ? ['delete the objects'] : [];
  if (name === marker) return object && 'data' in object ? ['write the objects'] : [];
  if (!object?.metadata || !isHook(object)) return [];
  return [`${code === 201 ? 'create' : 'update'} ${resource}/${name}`];
}

export async function runChart({ name, pki, repository, home, startTool }: RunOptions): Promise<ChartRun> {
  const states: State[] = [];
  let events: string[] = [];
  let beforeFailure: Promise<void> | undefined;
  const endOf: PodEnd = async (pod) => {
    if (!pod.metadata.name.startsWith(failingHook)) return endOfPod(pod);
    await (beforeFailure ??= record('failing upgrade'));
    return 'Failed' as const;
  };
  const onWrite = (write: AuditRecord): void => void events.push(...hookEvent(write));
  const cluster = await startChartCluster({ pki, endOf, onWrite });
  const { client } = cluster;
  let initial = new Map<string, string | undefined>();

  async function record(step: Step): Promise<void> {
    await cluster.settle();
    const objects = (await listAll(client)).filter((object) => {
      const { ownerReferences = [], labels = {}, resourceVersion } = object.metadata;
      const isDerived =
        ownerReferences.length > 0 ||
        automanagedLabel in labels ||
        derivedKinds.has(object.kind) ||
        idOf(object) === proxyToken;
      return !isDerived && initial.get(idOf(object)) !== resourceVersion;
    });
    states.push({ step, timeMs: systemClock.now(), objects, hooks: events });
    events = [];
  }

  let tool: ChartTool | undefined;
  try {
    // Storage drivers and node exporters mount directories of their nodes.
    const labels = { 'pod-security.kubernetes.io/enforce': 'privileged' };
    await client.create(Namespace, { metadata: { name: namespace, labels } });
    const account = { namespace, name: deployerAccount };
    await client.create(ServiceAccount, { metadata: account });
    await client.create(ClusterRoleBinding, {
      metadata: { name: 'bench' },
      roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
      subjects: [{ kind: 'ServiceAccount', ...account }],
    });
    await cluster.settle();
    initial = new Map(
      (await listAll(client)).map((object) => [idOf(object), object.metadata.resourceVersion]),
    );
    tool = await startTool({ name, cluster, copy: repository.copy, home });
    const steps: [Step, Version | undefined, () => Promise<Outcome>][] = [
      ['install', 1, tool.install],
      ['upgrade', 2, tool.upgrade],
      ['failed upgrade', 3, tool.upgrade],
      ['rollback', undefined, tool.rollBackToFirst],
      ['uninstall', undefined, tool.uninstall],
      ['reinstall', 2, tool.install],
    ];
    for (const [step, version, act] of steps) {
      if (version) await repository.push(version);
      const { succeeded, output } = await act();
      const isExpected = step === 'failed upgrade' ? !succeeded && beforeFailure !== undefined : succeeded;
      if (!isExpected)
        return { states, failure: `${step}: ${output.trim().split('\n').slice(-5).join('\n')}` };
      await record(step);
    }
    return { states };
  } finally {
    await tool?.stop?.();
    await cluster.stop();
  }
}
