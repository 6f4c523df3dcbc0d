/** Builds the commands that a diagnosis suggests. No command deletes data. Pure functions. */
import { sizeParameterAdvice } from '../../../api/kinds/applications/size-parameter.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import { Job, Task } from '../../../api/kinds/resources.ts';
import { jobOwnerKinds } from '../../../api/kinds/resources-by-trait.ts';
import type { ResourcePart } from '../../../api/kinds/tasks/task-resources.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import { localShellWord } from '../../../lib/platform.ts';
import { idOf, type Remedy, referenceTo } from '../diagnosis.ts';
import type { Kind, ObjectGraph } from '../object-graph.ts';

/** Returns the workload that the user created for a task or a job, or else the object itself. */
export function workloadOf(object: KubeObject, graph: ObjectGraph): KubeObject {
  const job = (isKind(object, Task) && graph.ownerOf(object, [Job])) || object;
  return (isKind(job, Job) && graph.ownerOf(job, jobOwnerKinds)) || job;
}

/** Returns the commands for the workload of a task or job, unless its template is immutable or has an owner. */
export function templateRemedies(object: KubeObject, graph: ObjectGraph): Remedies | undefined {
  const workload = workloadOf(object, graph);
  const isImmutable = isKind(workload, Job)
    ? workload.spec.type === 'Batch'
    : workload.kind === Task.kind || traitsOf(workload).workload?.type === 'Batch';
  return isImmutable || controllerOf(workload) ? undefined : new Remedies(workload, graph);
}

/** Returns the command that changes a task-level request or limit, if the task's template has that amount. */
export function sharedAmountRemedy(
  task: Task,
  graph: ObjectGraph,
  { part, resource, amount }: { part: ResourcePart; resource: string; amount: string },
): Remedy | undefined {
  const field = new RegExp(`/template/spec/resources/${part}/${resource}$`);
  const remedy = templateRemedies(task, graph)?.replace(
    field,
    task.spec.resources?.[part]?.[resource],
    amount,
  );
  const description = `Set the ${resource} ${part.slice(0, -1)} that the containers share to ${amount}`;
  return remedy && { ...remedy, description };
}

/** Joins remedies that help only together. */
export function inSequence(remedies: readonly Remedy[]): Remedy {
  const steps = [...new Set(remedies.flatMap(({ command, steps = [command] }) => steps))];
  const description = remedies
    .map((each) => each.description)
    .reduce((text, next) =>
      text.toLowerCase().includes(next.toLowerCase()) ? text : `${text}, and ${next.toLowerCase()}`,
    );
  return { description, command: steps.join(' && '), ...(steps.length > 1 && { steps }) };
}

/** The commands for one object. */
export class Remedies {
  readonly #object: AnyObject;
  readonly #namespaceFlag: string[];

  constructor(object: KubeObject, { defaultNamespace }: ObjectGraph) {
    const { namespace } = object.metadata;
    this.#object = object as AnyObject;
    this.#namespaceFlag = namespace === undefined || namespace === defaultNamespace ? [] : ['-n', namespace];
  }

  /** Returns `gantry WORDS` for the object's namespace. */
  inNamespace(description: string, ...words: string[]): Remedy {
    return {
      description,
      command: ['gantry', ...words, ...this.#namespaceFlag].map(localShellWord).join(' '),
    };
  }

  /** Returns `gantry VERB TYPE/NAME FLAGS`. */
  run(description: string, verb: string, ...flags: string[]): Remedy {
    return this.inNamespace(description, ...verb.split(' '), referenceTo(idOf(this.#object)), ...flags);
  }

  describe(): Remedy {
    return this.run('Show its details and events', 'describe');
  }

  list({ plural, namespaced }: Kind): Remedy {
    const description = `List the ${plural} that exist`;
    return namespaced
      ? this.inNamespace(description, 'get', plural)
      : { description, command: `gantry get ${plural}` };
  }

  /** Returns the change of the template's parameter that sets the object's storage or memory, if one does. */
  setParameter(description: string, resource: 'storage' | 'memory', amount: string): Remedy | undefined {
    const words = sizeParameterAdvice(this.#object, amount, resource);
    return words && this.inNamespace(description, ...words);
  }

  patch(description: string, spec: object): Remedy {
    return this.run(description, 'patch', '-p', JSON.stringify({ spec }));
  }

  /**
   * Replaces a value in each field of the spec whose JSON pointer matches `field`. Returns undefined if there is
   * no such field, or no new value.
   */
  replace(field: RegExp, from: unknown, to: string | number | undefined): Remedy | undefined {
    if (to === undefined) return undefined;
    const paths = pointersTo(from, this.#object.spec, '/spec').filter((path) => field.test(path));
    if (paths.length === 0) return undefined;
    const patch = JSON.stringify(paths.map((path) => ({ op: 'replace', path, value: to })));
    return this.run(
      `Use ${JSON.stringify(to)} instead of ${JSON.stringify(from)}`,
      'patch',
      '--type',
      'json',
      '-p',
      patch,
    );
  }
}

function pointersTo(wanted: unknown, value: unknown, path: string): string[] {
  if (typeof value !== 'object' || value === null) return value === wanted ? [path] : [];
  return Object.entries(value).flatMap(([key, member]) =>
    pointersTo(wanted, member, `${path}/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`),
  );
}
