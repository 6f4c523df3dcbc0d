/** The page of a workflow: its graph, and its steps with their durations, logs, approvals and retries. */
import { workflowLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { Workflow } from '../../../api/kinds/resources.ts';
import { stepMessages } from '../../../api/kinds/workflows/step-messages.ts';
import {
  awaitsApproval,
  notableSteps,
  phaseCounts,
  type StepSummary,
  stepSummaries,
} from '../../../api/kinds/workflows/step-summaries.ts';
import { isWorkflowFinished } from '../../../api/kinds/workflows/workflow-state.ts';
import { someNames } from '../../../lib/name-list.ts';
import { maxPageSize } from '../../protocol/live.ts';
import { ActionButton } from '../actions/actions.tsx';
import { useLive } from '../data/live.ts';
import type { KindView, ViewProps } from '../objects/kind-view.ts';
import { objectAddress } from '../state/routing.ts';
import { lazy } from '../ui/lazy.tsx';
import { nameLink } from '../ui/object-link.tsx';
import { Card, Facts, tags } from '../ui/panels.tsx';
import { Table } from '../ui/table.tsx';
import { Duration, RelativeTime } from '../ui/time.tsx';
import { StepStatus } from './step-status.tsx';

const StepGraph = lazy(async () => (await import('./graph.tsx')).StepGraph);
/** The layout runs on the page's thread, so its input is limited to this many steps and dependencies. */
const maxGraphSize = 400;

type LinkOf = (step: StepSummary, tab?: string) => string | undefined;

export const workflowView: KindView<Workflow> = {
  Overview,
  Actions: ({ object, on }) => (
    <>
      {object.status.phase === 'Failed' && <ActionButton on={on} action="retry" look="primary" />}
      {!isWorkflowFinished(object) && <ActionButton on={on} action="stop" />}
    </>
  ),
};

function Overview(props: ViewProps<Workflow>) {
  const { metadata, spec, status } = props.object;
  const steps = stepSummaries(props.object);
  const linkOf = useStepLinks(props.object);
  const isDrawn = steps.reduce((size, { after }) => size + 1 + after.length, 0) <= maxGraphSize;
  return (
    <>
      <Card title="Graph" tools={<span class="quiet">{phaseCounts(steps)}</span>}>
        {isDrawn ? (
          <StepGraph steps={steps} linkOf={linkOf} />
        ) : (
          <p class="quiet">This workflow is too large to draw.</p>
        )}
      </Card>
      <Steps {...props} steps={steps} linkOf={linkOf} />
      <Card title="Run">
        <Facts
          of={{
            Template: nameLink('WorkflowTemplate', spec.template, metadata.namespace),
            Started: status.startTime ? <RelativeTime time={status.startTime} /> : 'Not yet',
            Duration: status.startTime && <Duration from={status.startTime} to={status.completionTime} />,
            Retries: status.retries,
            Arguments: valueTags(spec.arguments),
            Outputs: valueTags(status.outputs),
          }}
        />
      </Card>
    </>
  );
}

function valueTags(values: object = {}) {
  return tags(Object.entries(values).map(([name, value]) => `${name}=${JSON.stringify(value)}`));
}

/** Links only to jobs that exist. A step can end without one, for example if its result is cached. */
function useStepLinks({ metadata: { namespace, name } }: Workflow): LinkOf {
  const jobs = useLive('list', {
    types: ['jobs'],
    namespace,
    labelSelector: `${workflowLabel}=${name}`,
    sort: 'Health',
    limit: maxPageSize,
  });
  const existing = new Set(jobs.data?.rows.map((row) => row.name));
  return ({ type, child, phase, reason }, tab) => {
    if (child === undefined) return undefined;
    const exists =
      type === 'Workflow' ? phase !== 'Failed' || reason === 'WorkflowFailed' : existing.has(child);
    return exists
      ? objectAddress({ type: type === 'Workflow' ? 'workflows' : 'jobs', namespace, name: child }, { tab })
      : undefined;
  };
}

function Steps({
  object,
  on,
  steps,
  linkOf,
}: ViewProps<Workflow> & { steps: StepSummary[]; linkOf: LinkOf }) {
  const shown = notableSteps(steps, maxPageSize);
  const tools = (step: StepSummary) => (
    <>
      {step.type !== 'Workflow' && linkOf(step) && (
        <a class="button small" href={linkOf(step, 'logs')} aria-label={`Logs of ${step.name}`}>
          Logs
        </a>
      )}
      {awaitsApproval(step) &&
        (['approve', 'reject'] as const).map((action) => (
          <ActionButton key={action} on={on} action={action} step={step.name} look="small" />
        ))}
      {isWorkflowFinished(object) && step.phase !== 'Skipped' && (
        <ActionButton on={on} action="retry" step={step.name} label="Rerun" look="small" />
      )}
    </>
  );
  return (
    <Card title="Steps">
      <Table
        rows={shown}
        keyOf={({ name }) => name}
        columns={[
          {
            name: 'Step',
            role: 'title',
            cell: (step) => (linkOf(step) ? <a href={linkOf(step)}>{step.name}</a> : step.name),
          },
          { name: 'Status', role: 'badge', cell: (step) => <StepStatus of={step} /> },
          {
            name: 'Duration',
            cell: (step) => step.startTime && <Duration from={step.startTime} to={step.completionTime} />,
          },
          { name: 'Attempt', cell: ({ attempt }) => (attempt ? attempt + 1 : undefined) },
          {
            name: 'After',
            cell: (step) => someNames(step.after, 2) || (step.isExitHandler && 'all other steps'),
          },
          { name: 'Message', role: 'text', cell: stepMessages(object, steps) },
          { name: 'Tools', role: 'tools', cell: tools },
        ]}
      />
      {shown.length < steps.length && (
        <p class="quiet">{`Showing ${shown.length} of ${steps.length} steps; failed and running steps come first.`}</p>
      )}
    </Card>
  );
}
