/** Names the parts of a manifest that `gantry plan` does not simulate, so that a plan never looks complete when it is not. */
import { names, traitsOf } from '../../api/kinds/names.ts';
import type { Workflow } from '../../api/kinds/resources.ts';
import type { WorkflowDefinition, WorkflowStep } from '../../api/kinds/workflows/definition.ts';
import { definitionOf, jobSpecOf, stepsOf } from '../../api/kinds/workflows/workflow-state.ts';
import { someNames } from '../../lib/name-list.ts';
import type { DesiredObject } from '../apply/manifest-objects.ts';
import { shownName } from '../objects/resource-names.ts';

const maxListed = 10;

/** Returns warnings on what the plan omits. `workflows` are those simulated, including each schedule's next run. */
export function omissionWarnings(wanted: readonly DesiredObject[], workflows: readonly Workflow[]): string[] {
  const objects = wanted
    .filter(({ resource }) => isUnplanned(resource))
    .map(({ resource, object: { metadata } }) => shownName(resource, metadata.name ?? metadata.generateName));
  return [
    ...warningFor('the plan does not simulate the effect of', objects),
    ...workflows.flatMap((workflow) =>
      warningFor(
        `the plan covers only the jobs that ${shownName(names.Workflow, workflow.metadata.name)} starts at once, and omits these steps:`,
        unplannedSteps(workflow),
      ),
    ),
  ];
}

function isUnplanned(resource: DesiredObject['resource']): boolean {
  const { workload, affectsScheduling } = traitsOf(resource);
  return workload?.type === 'Fleet' || affectsScheduling;
}

/** Returns the steps that run tasks, but only later or in a sub-workflow. */
function unplannedSteps(workflow: Workflow): string[] {
  const definition = definitionOf(workflow);
  const planned = new Set(firstSteps(definition));
  return stepsOf(definition)
    .filter((step) => !planned.has(step) && (step.workflow ?? jobSpecOf(definition, step)))
    .map(({ name }) => name);
}

/** Returns the steps that start a job as soon as the workflow starts. The plan covers only these. */
export function firstSteps(definition: WorkflowDefinition): WorkflowStep[] {
  return definition.steps.filter((step) => !step.after?.length && jobSpecOf(definition, step));
}

function warningFor(text: string, omitted: readonly string[]): string[] {
  return omitted.length > 0 ? [`${text} ${someNames(omitted, maxListed)}`] : [];
}
