/**
 * Lets a dry run check a Workflow or CronWorkflow against a WorkflowTemplate that earlier objects of the same
 * manifests create or change. A dry run stores nothing, so the API server does not know that template. The
 * server is therefore sent the template's steps in place of its name. That is not possible for a template that a
 * step calls, so the client checks those calls itself.
 */
import { isDeepStrictEqual } from 'node:util';
import { Workflow, WorkflowTemplate } from '../../api/kinds/resources.ts';
import { runChecks } from '../../api/kinds/workflows/checks.ts';
import type { NamedDefinition, WorkflowDefinition } from '../../api/kinds/workflows/definition.ts';
import type { WorkflowSpec } from '../../api/kinds/workflows/workflow.ts';
import { definitionOf, templateNotFound } from '../../api/kinds/workflows/workflow-state.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { type Applied, applyTogether } from './apply-objects.ts';
import { type DesiredObject, withManifestPosition } from './manifest-objects.ts';
import { storedDefinition, templatesUsedBy, type UsedTemplates, workflowSpecOf } from './template-names.ts';
import { lastAppliedAnnotation, withLastApplied } from './three-way-merge.ts';

export class PendingTemplates {
  readonly #client: Client;
  /** The definitions of the WorkflowTemplates that the manifests create or change, by `namespace/name`. */
  readonly #definitions = new Map<string, WorkflowDefinition>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Call this for each object in the order of the manifests. `send` performs a server-side dry run. */
  dryRun(wanted: DesiredObject, send: (wanted: DesiredObject) => Promise<Applied>): Promise<Applied> {
    return this.#dryRun(wanted, send).catch((error) => Promise.reject(withManifestPosition(error, wanted)));
  }

  async #dryRun(wanted: DesiredObject, send: (wanted: DesiredObject) => Promise<Applied>): Promise<Applied> {
    const { object } = wanted;
    const spec = workflowSpecOf(object);
    if (!spec || this.#definitions.size === 0) return this.#note(await send(wanted));
    const { namespace } = object.metadata;
    const pending = (name?: string) => this.#definitions.get(`${namespace}/${name}`);
    const used = await templatesUsedBy(
      spec,
      async (name) => pending(name) ?? storedDefinition(this.#client, { namespace, name }),
    );
    if (![...used.keys()].some(pending)) return send(wanted);
    const [planned] = await applyTogether(this.#client, [wanted], { parameters: {}, clientDryRun: true });
    const isWorkflow = object.kind === Workflow.kind;
    // An existing Workflow keeps the templates that it was created with, so the changed ones do not affect it.
    if (isWorkflow && planned!.before) return send(wanted);
    const { template: name, ...overrides } = spec;
    // Do not inline into a spec that has both a template and steps, so that the API server still refuses it.
    const own = spec.steps ? undefined : pending(name);
    const inlined = own ? { ...own, ...overrides } : spec;
    const calls = await templatesUsedBy(inlined, async (one) => used.get(one));
    const called = [...calls.keys()].find((one) => pending(one) && (own || one !== name));
    const status = isWorkflow ? { status: { templates: existing(used) } } : {};
    let checked: Applied;
    try {
      checked = await send({ ...wanted, object: withWorkflowSpec(object, inlined) });
    } catch (error) {
      // A called template cannot be inlined, so the error may come from its old or missing version. Only warn.
      if (called === undefined || !hasReason(error, 'Invalid')) throw error;
      const warning = `was not validated, because it calls WorkflowTemplate "${called}", which these manifests create or change`;
      return {
        ...planned!,
        object: { ...planned!.object, spec: object.spec!, ...status },
        warning,
        unvalidatedFor: 'template',
      };
    }
    if (called !== undefined && !checked.unvalidatedFor) await checkCalls(checked.object, used);
    if (!own) return { ...checked, object: { ...checked.object, ...status } };
    return { ...checked, verb: planned!.verb, object: { ...asWritten(checked.object, object), ...status } };
  }

  #note(applied: Applied): Applied {
    const { apiVersion, kind, metadata, spec } = applied.object;
    const isTemplate = apiVersion === WorkflowTemplate.apiVersion && kind === WorkflowTemplate.kind;
    if (isTemplate && !isDeepStrictEqual(spec, applied.before?.spec))
      this.#definitions.set(`${metadata.namespace}/${metadata.name}`, spec as WorkflowDefinition);
    return applied;
  }
}

function existing(used: UsedTemplates): NamedDefinition[] {
  return [...used].flatMap(([name, spec]) => (spec ? [{ name, spec }] : []));
}

/** Runs the API server's checks of the steps that call templates, against `used`. Throws ApiError Invalid. */
async function checkCalls(accepted: AnyObject, used: UsedTemplates): Promise<void> {
  const { allCallChecks } = await import('../../api/kinds/workflows/definition-rules.ts');
  const isWorkflow = accepted.kind === Workflow.kind;
  const missing = [...used.keys()].filter((name) => !used.get(name));
  // The API server accepts a CronWorkflow before its templates exist.
  if (missing.length > 0 && !isWorkflow) return;
  const path = isWorkflow ? 'spec' : 'spec.workflowSpec';
  const templates = existing(used);
  const causes = [
    ...missing.map((name) => ({ field: path, message: templateNotFound(name) })),
    ...(await runChecks(allCallChecks(definitionOf({ spec: workflowSpecOf(accepted)! }), path, templates))),
  ];
  if (causes.length > 0)
    throw new ApiError('Invalid', 'a step does not match the template that it calls', { causes });
}

function withWorkflowSpec(object: AnyObject, workflowSpec: WorkflowSpec): AnyObject {
  return { ...object, spec: object.kind === Workflow.kind ? workflowSpec : { ...object.spec, workflowSpec } };
}

/** Replaces the inlined steps in the result of a dry run with the template reference that the manifest has. */
function asWritten(checked: AnyObject, written: AnyObject): AnyObject {
  const { annotations } = checked.metadata;
  if (annotations?.[lastAppliedAnnotation] !== undefined)
    Object.assign(annotations, withLastApplied(written).metadata.annotations);
  return withWorkflowSpec(checked, workflowSpecOf(written)!);
}
