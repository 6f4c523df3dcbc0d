/** Finds the WorkflowTemplates that a workflow in a manifest uses. */
import { Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import type { WorkflowDefinition } from '../../api/kinds/workflows/definition.ts';
import type { WorkflowSpec } from '../../api/kinds/workflows/workflow.ts';
import { templateNotFound } from '../../api/kinds/workflows/workflow-state.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { type AnyObject, keyOf } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';

/** Returns the templates that a spec runs or calls. The spec comes from a manifest, so it may be malformed. */
function templatesNamedIn({ template, steps, onExit }: WorkflowSpec): string[] {
  const called = [steps, onExit].flat().map((step) => step?.workflow?.template);
  return [template, ...called].filter((name): name is string => typeof name === 'string' && name !== '');
}

/** Returns the workflow spec of a Workflow or CronWorkflow. */
export function workflowSpecOf({ apiVersion, kind, spec }: AnyObject): WorkflowSpec | undefined {
  if (apiVersion !== Workflow.apiVersion) return undefined;
  const found = kind === Workflow.kind ? spec : spec?.['workflowSpec'];
  return isJsonObject(found) ? found : undefined;
}

/** Definitions by template name. The value is undefined for a template that does not exist. */
export type UsedTemplates = ReadonlyMap<string, WorkflowDefinition | undefined>;

/** Returns the templates that a spec uses, directly or through other templates. */
export async function templatesUsedBy(
  spec: WorkflowSpec,
  find: (name: string) => Promise<WorkflowDefinition | undefined>,
): Promise<UsedTemplates> {
  const used = new Map<string, WorkflowDefinition | undefined>();
  const names = new Set(templatesNamedIn(spec));
  for (const name of names) {
    const found = await find(name);
    used.set(name, found);
    for (const called of templatesNamedIn(found ?? {})) names.add(called);
  }
  return used;
}

export async function storedDefinition(
  client: Client,
  key: ObjectKey,
): Promise<WorkflowDefinition | undefined> {
  return (await client.get(WorkflowTemplate, key).catch(undefinedIfNotFound))?.spec;
}

/**
 * Returns the suffixes of the "template not found" warnings to suppress, because `objects` define the template. A
 * warning names no namespace, so the template must be defined in every namespace in which the objects use it.
 */
export function falseTemplateWarnings(objects: readonly AnyObject[]): string[] {
  const isTemplate = ({ apiVersion, kind }: AnyObject): boolean =>
    apiVersion === WorkflowTemplate.apiVersion && kind === WorkflowTemplate.kind;
  const templates = objects.filter(isTemplate);
  const keys = new Set(templates.map((template) => keyOf(template)));
  const names = new Set(templates.map(({ metadata }) => metadata.name));
  for (const object of objects)
    for (const name of templatesNamedIn((isTemplate(object) ? object.spec : workflowSpecOf(object)) ?? {}))
      if (!keys.has(`${object.metadata.namespace}/${name}`)) names.delete(name);
  return [...names].map(templateNotFound);
}
