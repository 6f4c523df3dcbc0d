/**
 * Exposes the completion index to the tasks of an Indexed job through the same label, annotation, environment
 * variable and hostname that Kubernetes uses.
 */
import type { Task } from '../../../../api/kinds/resources.ts';
import { memberHostName } from '../../../../api/kinds/tasks/task-address.ts';
import type { Draft } from '../../../../client/client.ts';

const indexLabel = 'batch.kubernetes.io/job-completion-index';
const variable = {
  name: 'JOB_COMPLETION_INDEX',
  valueFrom: { fieldRef: { fieldPath: `metadata.labels['${indexLabel}']` } },
};

export function withCompletionIndex({ metadata, spec }: Draft<Task>): Draft<Task> {
  const { hostname, job, index, containers = [], initContainers } = spec as Task['spec'];
  const indexMetadata = { [indexLabel]: String(index) };
  const host = spec?.distributed
    ? hostname
    : memberHostName({ containers, job: hostname ?? job, index } as Task['spec']);
  const withIndexEnv = <C extends { env?: { name: string }[] }>(container: C): C => ({
    ...container,
    env: [variable, ...(container.env ?? []).filter(({ name }) => name !== variable.name)],
  });
  return {
    metadata: {
      ...metadata,
      labels: { ...metadata.labels, ...indexMetadata },
      annotations: { ...metadata.annotations, ...indexMetadata },
    },
    spec: {
      ...spec,
      ...(host === undefined ? {} : { hostname: host }),
      containers: containers.map(withIndexEnv),
      ...(initContainers ? { initContainers: initContainers.map(withIndexEnv) } : {}),
    },
  } as Draft<Task>;
}
