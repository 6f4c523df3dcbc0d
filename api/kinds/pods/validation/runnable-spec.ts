/**
 * Finds the values of a pod spec that Kubernetes accepts and Gantry's nodes cannot run, such as a volume that names
 * an impossible Secret. Such a Pod would never start in Kubernetes either, or needs a feature that Gantry lacks.
 *
 * Invariant: every stored task passes the validation of tasks. The node agent relies on that when it puts values
 * into paths, commands, headers and configuration files.
 */
import type { Cause } from '../../../meta/api-error.ts';
import { type Rule, rules } from '../../field-rules.ts';
import type { TaskSecurity } from '../../tasks/security-context.ts';
import type { Handler, HttpGet } from '../../tasks/task-probes.ts';
import { type TemplateSpec, validateTemplateSpec } from '../../tasks/task-spec.ts';
import { among, maxLength } from '../../value-rules.ts';
import type { PodContainer, PodFields } from '../pod-types.ts';

const host: Rule<HttpGet> = { host: maxLength(253) };
const handler: Rule<Handler> = { httpGet: host, tcpSocket: host };
const seccomp: Rule<TaskSecurity> = {
  seccompProfile: { localhostProfile: (path: string) => !path && 'must not be empty' },
};
const container: Rule<PodContainer> = {
  startupProbe: handler,
  livenessProbe: handler,
  readinessProbe: handler,
  lifecycle: { postStart: handler, preStop: handler },
  securityContext: [seccomp, { capabilities: { 'add[]': maxLength(40), 'drop[]': maxLength(40) } }],
};

/** The limits of the Task schema that the Pod schema lacks, and that `asTaskSpec` does not enforce. */
const taskSchemaCauses = rules<PodFields>({
  securityContext: seccomp,
  'containers[]': container,
  'initContainers[]': container,
  'ephemeralContainers[]': container,
  'volumes[]': { emptyDir: { medium: among('', 'Memory') } },
});

/** `spec` is the task spec of a pod, and `field` is its path. */
export function unrunnableCauses(spec: TemplateSpec, field: string): Cause[] {
  return [...validateTemplateSpec(spec, field), ...taskSchemaCauses(spec, field)];
}
