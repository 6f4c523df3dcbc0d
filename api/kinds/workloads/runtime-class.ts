/**
 * RuntimeClass (node.k8s.io/v1) selects the container runtime of a task. Admission copies its settings into each
 * new task (api/server/admission/runtime-class.ts), so no other component reads it.
 */

import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { type ResourceList, resourceAmounts } from '../../meta/quantity.ts';
import { unsupported } from '../causes.ts';
import { changedFields, rules } from '../field-rules.ts';
import { names } from '../names.ts';
import { containerResourceName, resourceAmountRules, roundUpToMilli } from '../resource-rules.ts';
import { messageKind } from '../stored-only/message-kind.ts';
import {
  type Toleration,
  validateNodeSelector,
  validateOverhead,
  validateTolerations,
} from '../tasks/task-spec.ts';
import { isVirtualMachine, vmOverhead } from '../tasks/virtual-machine.ts';
import { keys, labelValue, qualifiedName, unique } from '../value-rules.ts';

export interface RuntimeClass extends KubeObject {
  handler: string;
  overhead?: { podFixed?: ResourceList };
  scheduling?: { nodeSelector?: Record<string, string>; tolerations?: Partial<Toleration>[] };
}

export const runtimeClassKind = messageKind<RuntimeClass>(names.RuntimeClass, {
  description: 'A RuntimeClass names a container runtime that pods can request.',
  columns: [
    [
      'Handler',
      'The runtime handler, such as runsc, that this RuntimeClass selects.',
      ({ handler }) => handler,
    ],
  ],
  validate: (runtimeClass, old) => [
    ...changedFields(runtimeClass, old, ['handler']),
    ...runtimeClassCauses({ ...runtimeClass, overhead: {} }),
    ...machineOverheadCauses(runtimeClass),
    ...overheadCauses(runtimeClass.overhead?.podFixed, 'overhead.podFixed'),
    ...tolerationCauses(runtimeClass.scheduling?.tolerations, 'scheduling.tolerations'),
  ],
  applyDefaults(runtimeClass) {
    if (isVirtualMachine(runtimeClass.handler))
      runtimeClass.overhead = { podFixed: { ...vmOverhead, ...runtimeClass.overhead?.podFixed } };
    roundUpToMilli(runtimeClass.overhead?.podFixed);
  },
  warnings: ({ overhead }) =>
    validateOverhead(overhead?.podFixed, 'overhead.podFixed').map(
      ({ field }) => `${field}: is not supported as overhead, so pods with this class are refused`,
    ),
});

const overheadCauses = rules([keys(containerResourceName), resourceAmountRules]);

/** With less memory, the node would kill a virtual machine whose containers are within their limits. */
function machineOverheadCauses({ handler, overhead }: RuntimeClass): Cause[] {
  if (!isVirtualMachine(handler) || validateOverhead(overhead?.podFixed, '').length > 0) return [];
  const [given = 0, least = 0] = [overhead?.podFixed, vmOverhead].map(
    (list) => resourceAmounts(list)['memory'],
  );
  const message = `must be at least ${vmOverhead.memory}, which the hypervisor and the guest's kernel need`;
  return given < least ? [{ field: 'overhead.podFixed[memory]', message }] : [];
}

const tolerationCauses = rules<Toleration[]>([
  unique(),
  {
    '[]': [
      { key: qualifiedName, value: labelValue },
      ({ effect, tolerationSeconds }: Toleration) => ({
        effect:
          tolerationSeconds !== undefined &&
          effect !== 'NoExecute' &&
          'must be NoExecute when tolerationSeconds is set',
      }),
    ],
  },
]);

/** Returns the tolerations of a class in the form that tasks have. */
export function tolerationsOf({ scheduling }: RuntimeClass): Toleration[] {
  return (scheduling?.tolerations ?? []).map((toleration) => ({
    operator: 'Equal',
    ...Object.fromEntries(Object.entries(toleration).filter(([, value]) => value !== '')),
  }));
}

export function runtimeClassCauses(runtimeClass: RuntimeClass): Cause[] {
  const { handler, overhead, scheduling = {} } = runtimeClass;
  const problem = dnsLabelError(handler ?? '');
  const tolerations = tolerationsOf(runtimeClass);
  return [
    ...(problem ? [{ field: 'handler', message: problem }] : []),
    ...validateOverhead(overhead?.podFixed, 'overhead.podFixed'),
    ...validateNodeSelector(scheduling, 'scheduling'),
    ...validateTolerations({ tolerations }, 'scheduling'),
    ...tolerations.flatMap((one, index) => tolerationValueCauses(one, `scheduling.tolerations[${index}]`)),
  ];
}

const operators = ['Equal', 'Exists'];
const effects = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

/** Checks the values of a RuntimeClass's toleration, as the Task schema does for a task's own tolerations. */
function tolerationValueCauses(
  { operator, effect, tolerationSeconds = 0 }: Toleration,
  path: string,
): Cause[] {
  return [
    ...(operators.includes(operator) ? [] : [unsupported(`${path}.operator`, operator, operators)]),
    ...(!effect || effects.includes(effect) ? [] : [unsupported(`${path}.effect`, effect, effects)]),
    ...(tolerationSeconds < 0
      ? [{ field: `${path}.tolerationSeconds`, message: 'must not be negative' }]
      : []),
  ];
}
