/** Builds the PerNode job whose readiness probe is the command of a NodeHealthCheck. */
import { systemNamespace } from '../../../../api/kinds/names.ts';
import type { Job, NodeHealthCheck } from '../../../../api/kinds/resources.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Draft } from '../../../../client/client.ts';
import { durationMs } from '../../../../lib/duration.ts';
import { hostRoot, hostTaskSpec, shortHash } from '../host-tasks.ts';

/** Names the job by a hash of its spec, because a rolling update would stop at the first unhealthy node. */
export function checkJob(check: NodeHealthCheck): Draft<Job> | undefined {
  const { name, uid } = check.metadata;
  const { command, period, nodeSelector } = check.spec;
  if (!command) return undefined;
  const { matchLabels = {}, matchExpressions = [] } = nodeSelector;
  const seconds = Math.ceil(durationMs(period)! / 1000);
  const exec = { command: ['chroot', hostRoot, ...command] };
  const readinessProbe = { exec, periodSeconds: seconds, timeoutSeconds: seconds, failureThreshold: 1 };
  const nodeAffinity = {
    requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [{ matchExpressions }] },
  };
  const spec = {
    ...hostTaskSpec({ command: ['sleep', 'infinity'], readinessProbe }),
    nodeSelector: matchLabels,
    ...(matchExpressions.length > 0 ? { affinity: { nodeAffinity } } : {}),
  };
  return {
    metadata: {
      namespace: systemNamespace,
      name: `health-${name.slice(0, 24)}-${shortHash(uid, spec)}`,
      ownerReferences: [ownerReference(check)],
    },
    spec: { type: 'PerNode', template: { spec } },
  };
}
