/**
 * Lets a dry run check a Workflow or CronWorkflow against a WorkflowTemplate that earlier objects of the same
 * manifests create or change. A dry run stores nothing, so the API server does not know that template. The
 * server is therefore sent the template's steps in place of its name.
 */
import { isDeepStrictEqual } from 'node:util';
import { Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import type { WorkflowDefinition } from '../../api/kinds/workflows/definition.ts';
import type { WorkflowSpec } from '../../api/kinds/workflows/workflow.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { isJsonObject } from '../../lib/json.ts';
import { type Applied, applyTogether } from './apply-objects.ts';
import type { DesiredObject } from './manifest-objects.ts';
import { templatesNamedIn } from './template-names.ts';
import { lastAppliedAnnotation, withLastApplied } from './three-way-merge.ts';

export class PendingTemplates {
  readonly #client: Client;
  /** The new definitions, by `namespace/name`. */
  readonly #definitions = new Map<string, WorkflowDefinition>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Call this for each object in the order of the manifests. `send` performs a server-side dry run. */
  async dryRun(wanted: DesiredObject, send: (wanted: DesiredObject) => Promise<Applied>): Promise<Applied> {
    const { object } = wanted;
    const spec = workflowSpecOf(object);
    if (!spec || this.#usedBy(object, spec).length === 0) return this.#note(await send(wanted));
    const [planned] = await applyTogether(this.#client, [wanted], { parameters: {}, clientDryRun: true });
    const isWorkflow = object.kind === Workflow.kind;
    // A Workflow keeps the templates that it was created with.
    if (isWorkflow && planned!.before) return send(wanted);
    const { template: name, ...overrides } = spec;
    // The server must still see, and refuse, a spec that has both a template and steps.
    const own = spec.steps ? undefined : this.#definitions.get(`${object.metadata.namespace}/${name}`);
    const inlined = own ? { ...own, ...overrides } : spec;
    const called = this.#usedBy(object, inlined).find((used) => own || used !== name);
    const status = isWorkflow ? { status: { templates: own ? [{ name, spec: own }] : [] } } : {};
    try {
      const checked = await send({ ...wanted, object: withWorkflowSpec(object, inlined) });
      if (!own) return checked;
      return { ...checked, verb: planned!.verb, object: { ...asWritten(checked.object, object), ...status } };
    } catch (error) {
      // The steps of a sub-workflow cannot take the place of the step that calls it.
      if (called === undefined || !hasReason(error, 'Invalid')) throw error;
      const warning = `was not validated, because it calls WorkflowTemplate "${called}", which these manifests create or change`;
      return { ...planned!, object: { ...planned!.object, spec: object.spec!, ...status }, warning };
    }
  }

  #note(applied: Applied): Applied {
    const { apiVersion, kind, metadata, spec } = applied.object;
    const isTemplate = apiVersion === WorkflowTemplate.apiVersion && kind === WorkflowTemplate.kind;
    if (isTemplate && !isDeepStrictEqual(spec, applied.before?.spec))
      this.#definitions.set(`${metadata.namespace}/${metadata.name}`, spec as WorkflowDefinition);
    return applied;
  }

  #usedBy({ metadata }: AnyObject, spec: WorkflowSpec): string[] {
    return templatesNamedIn(spec).filter((name) => this.#definitions.has(`${metadata.namespace}/${name}`));
  }
}

function workflowSpecOf({ apiVersion, kind, spec }: AnyObject): WorkflowSpec | undefined {
  if (apiVersion !== Workflow.apiVersion) return undefined;
  const found = kind === Workflow.kind ? spec : spec?.['workflowSpec'];
  return isJsonObject(found) ? found : undefined;
}

function withWorkflowSpec(object: AnyObject, workflowSpec: WorkflowSpec): AnyObject {
  return { ...object, spec: object.kind === Workflow.kind ? workflowSpec : { ...object.spec, workflowSpec } };
}

/** Puts the name of the template back into the result of a dry run. */
function asWritten(checked: AnyObject, written: AnyObject): AnyObject {
  const { annotations } = checked.metadata;
  if (annotations?.[lastAppliedAnnotation] !== undefined)
    Object.assign(annotations, withLastApplied(written).metadata.annotations);
  return withWorkflowSpec(checked, workflowSpecOf(written)!);
}
