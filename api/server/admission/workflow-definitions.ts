/**
 * Runs the slow checks of a Workflow, WorkflowTemplate or CronWorkflow, such as those of its expressions. They follow
 * validation and the other admission steps, and pause regularly so that the server can handle other requests.
 *
 * Invariant: a definition is checked only when a user writes it, so new rules never stop an existing CronWorkflow.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CronWorkflow, Workflow, WorkflowTemplate } from '../../kinds/resources.ts';
import { type Checks, runChecks } from '../../kinds/workflows/checks.ts';
import { workflowSpecPath } from '../../kinds/workflows/cron-workflow.ts';
import { allCallChecks, callChecks, definitionChecks } from '../../kinds/workflows/definition-rules.ts';
import { definitionOf } from '../../kinds/workflows/workflow-state.ts';
import type { Cause } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { componentNames } from '../user.ts';
import { admitArtifactImages } from './workflow-artifacts.ts';
import { callerChecks } from './workflow-authors.ts';
import { changesSchedule } from './workflow-schedules.ts';
import {
  refuseIf,
  resolveTemplates,
  storedTemplates,
  templatesCalledBy,
  warnOf,
} from './workflow-templates.ts';

type Admit = (call: Call, object: AnyObject, old?: AnyObject) => Promise<void>;

const causesOf = ({ request }: Call, checks: Checks): Promise<Cause[]> => runChecks(checks, request.signal);

export const verifyWorkflow: Admit = async (call, object, old) => {
  const workflow = object as Workflow;
  const { templates = [], depth } = workflow.status;
  // The steps are immutable, and the templates of a sub-workflow were checked together with its parent.
  if (old || depth) return;
  const own = definitionOf({ spec: workflow.spec });
  if (call.user.name !== componentNames.controllers)
    refuseIf(call, object, await causesOf(call, definitionChecks(own, 'spec')));
  refuseIf(call, object, await causesOf(call, allCallChecks(own, 'spec', templates)));
  await causesOf(call, callerChecks(call, workflow));
  admitArtifactImages(call, object);
};

export const verifyWorkflowTemplate: Admit = async (call, object, old) => {
  if (isDeepStrictEqual(object.spec, old?.spec)) return;
  const template = object as WorkflowTemplate;
  refuseIf(call, object, await causesOf(call, definitionChecks(template.spec, 'spec')));
  const { templates } = templatesCalledBy(call, template);
  warnOf(call, await causesOf(call, callChecks(template.spec, 'spec', templates)));
  admitArtifactImages(call, object);
};

export const verifyCronWorkflow: Admit = async (call, object, old) => {
  if (!changesSchedule(object, old)) return;
  const {
    metadata,
    spec: { workflowSpec: spec },
  } = object as CronWorkflow;
  const own = definitionOf({ spec });
  refuseIf(call, object, await causesOf(call, definitionChecks(own, workflowSpecPath)));
  const { templates, missing } = resolveTemplates(
    spec,
    workflowSpecPath,
    storedTemplates(call, metadata.namespace ?? ''),
  );
  const causes = await causesOf(call, allCallChecks(own, workflowSpecPath, templates));
  if (missing > 0) warnOf(call, causes);
  else refuseIf(call, object, causes);
  admitArtifactImages(call, object);
};
