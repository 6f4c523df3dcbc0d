/**
 * Applies the Kubernetes defaults to a new Pod, where they differ from the defaults of a Gantry Task. The Pod
 * gets its own network namespace, the default service account and the default tolerations. Also converts
 * `spec.nodeName` to a node selector.
 */

import { defaultAccount, hostnameLabel, names, taskNetworksCondition } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { addDefaultTolerations } from '../../kinds/pods/pod-defaults.ts';
import type { PodSpec } from '../../kinds/pods/pod-types.ts';
import { withUnsupportedFieldGates } from '../../kinds/pods/unsupported-fields.ts';
import { reclaimedResourcesAnnotation } from '../../kinds/scheduling/reclaimed-resources.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { componentNames } from '../user.ts';
import { admitPodPriority } from './task-priority.ts';

export function admitPod(call: Call, pod: AnyObject): void {
  const {
    backend: { cache },
    warnings,
  } = call;
  if (pod.metadata.annotations?.[reclaimedResourcesAnnotation] === 'Allowed')
    warnings.push(
      `metadata.annotations[${reclaimedResourcesAnnotation}]: has no effect: only the pods of a workload can use reclaimed resources`,
    );
  const spec = (pod.spec = withUnsupportedFieldGates(pod.spec ?? {}));
  if (cache.kind(names.Node).fact(allSupportTaskNetworks)) spec['hostNetwork'] ??= false;
  defaultServiceAccount(call, pod);
  addDefaultTolerations(spec as PodSpec);
  // A controller creates Pods only as dry runs, for a template that is meant for another cluster.
  if (call.user.name !== componentNames.controllers) {
    const why = lacksAccount(call, pod) ? accountProblem(pod) : admitPodPriority(call, spec);
    if (why) throw forbiddenWrite(names.Pod, pod.metadata.name, { why });
  }
  const { nodeName, ...others } = spec;
  if (typeof nodeName !== 'string') return;
  // Replace `spec.nodeName` with a node selector for that node, so that the Pod goes through the scheduler,
  // which checks the node's capacity.
  delete spec['nodeName'];
  spec['nodeSelector'] = { ...(others['nodeSelector'] as object), [hostnameLabel]: nodeName };
}

/** Whether the cache lacks the ServiceAccount of a new Pod. The account `default` may not have been created yet. */
export function lacksAccount({ backend, served }: Call, { metadata, spec }: AnyObject): boolean {
  const name = spec?.['serviceAccountName'] || spec?.['serviceAccount'] || defaultAccount;
  if (served.kind.kind !== names.Pod.kind || typeof name !== 'string' || name === defaultAccount)
    return false;
  return !backend.cache.kind(names.ServiceAccount).get(`${metadata.namespace}/${name}`);
}

function accountProblem({ metadata, spec }: AnyObject): string {
  const name = spec?.['serviceAccountName'];
  return `error looking up service account ${metadata.namespace}/${name}: serviceaccount "${name}" not found`;
}

export function defaultServiceAccount(_call: Call, pod: AnyObject): void {
  const spec = (pod.spec ??= {});
  spec['serviceAccountName'] ??= defaultAccount;
  // `serviceAccount` is the deprecated alias of `serviceAccountName`.
  spec['serviceAccount'] = spec['serviceAccountName'];
}

/**
 * Returns whether the cluster has at least one node, and every node supports per-task networks. If some node
 * does not, a Pod that needs its own network could get stuck on that node.
 */
function allSupportTaskNetworks(nodes: Iterable<CachedObject>): boolean {
  let hasNodes = false;
  for (const node of nodes) {
    if (!node.fact(supportsTaskNetworks)) return false;
    hasNodes = true;
  }
  return hasNodes;
}

function supportsTaskNetworks(node: AnyObject): boolean {
  return isConditionTrue((node as Node).status.conditions, taskNetworksCondition);
}
