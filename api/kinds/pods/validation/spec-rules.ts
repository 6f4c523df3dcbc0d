/**
 * Validates a pod spec by Kubernetes' rules, which apply to Pods and to pod templates. They accept some values that
 * Gantry's nodes cannot run. runnable-spec.ts finds those.
 */
import type { Cause } from '../../../meta/api-error.ts';
import { rules } from '../../field-rules.ts';
import { validateHostAccess } from '../../tasks/host-access.ts';
import { validateTaskNames } from '../../tasks/task-dns.ts';
import { dnsSubdomain, qualifiedName } from '../../value-rules.ts';
import type { PodFields, PodSpec } from '../pod-types.ts';
import { containerRules } from './container-rules.ts';
import { podResourceRules } from './resource-rules.ts';
import { schedulingRules } from './scheduling-rules.ts';
import { isolationRules, podSecurityRules } from './security-rules.ts';
import { volumeRules } from './volume-rules.ts';

/** Kubernetes accepts any resolver option that has a name. */
function hostAndDnsCauses(spec: PodSpec, field: string): Cause[] {
  return validateTaskNames({ ...spec, dnsConfig: { ...spec.dnsConfig, options: [] } }, field);
}

/** Takes the spec and its field path. */
export const podSpecCauses: (spec: PodSpec, field: string) => Cause[] = rules<PodFields>([
  volumeRules,
  containerRules,
  podResourceRules,
  schedulingRules,
  isolationRules,
  validateHostAccess,
  hostAndDnsCauses,
  {
    securityContext: podSecurityRules,
    serviceAccountName: dnsSubdomain,
    'readinessGates[]': { conditionType: qualifiedName },
    dnsConfig: { 'options[]': ({ name }: { name: string }) => name === '' && 'Required value: needs a name' },
  },
]);
