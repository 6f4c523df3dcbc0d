/** `--watch`: shows a workflow until it finishes, as a live graph on a terminal and as plain lines elsewhere. */
import type { Workflow } from '../../api/kinds/resources.ts';
import { stepMessages } from '../../api/kinds/workflows/step-messages.ts';
import { awaitsApproval, stepSummaries } from '../../api/kinds/workflows/step-summaries.ts';
import { isOver, isWorkflowFinished } from '../../api/kinds/workflows/workflow-state.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { repeat } from '../../lib/poll.ts';
import { styled } from '../../lib/terminal/output.ts';
import { type FanOutProgress, fanOutProgress } from '../../operations/workflows/fan-out-progress.ts';
import { followWorkflow } from '../../operations/workflows/follow-workflow.ts';
import type { CommandContext } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { graphLines, redrawText } from './graph.ts';
import { durationText, oneLine, progressText } from './step-text.ts';

interface View {
  /** The interval at which to poll the progress of fan-out steps. */
  progressMs: number;
  show(workflow: Workflow, progress: FanOutProgress): void;
  close(): Promise<void>;
}

const redrawMs = 250;

/** Returns the exit code: 0 if the workflow completed, 1 if it failed, and 130 after Ctrl-C. */
export async function watchWorkflow(context: CommandContext, workflow: Workflow): Promise<number> {
  const { io, env } = context;
  const { client, namespaceFlag = '' } = await context.session();
  const reference = `workflow/${workflow.metadata.name}`;
  const target = `${reference}${namespaceFlag}`;
  const view =
    io.isTerminal && env['TERM'] !== 'dumb'
      ? liveGraph(context, workflow, target)
      : plainLines(context, target);
  let last = workflow;
  let progress: FanOutProgress = new Map();
  const ended = new AbortController();
  const showProgress = async (): Promise<void> => {
    // Ignore errors, because the watch must also work during an outage, and for a user who may not list jobs.
    progress = await fanOutProgress({ client, signal: ended.signal }, last).catch(() => progress);
    view.show(last, progress);
  };
  const polling = repeat(showProgress, {
    clock: context.clock,
    intervalMs: view.progressMs,
    signal: ended.signal,
  });
  try {
    await followWorkflow({ ...context, client }, workflow, (state) => {
      last = state;
      view.show(state, progress);
    });
  } finally {
    ended.abort();
    await polling;
    await view.close();
  }
  if (!isWorkflowFinished(last)) {
    io.err(`${reference} continues; stop it with: gantry stop ${target}\n`);
    return exitCodes.interrupted;
  }
  if (last.status.phase === 'Complete') {
    io.out(`${reference} completed\n`);
    return exitCodes.ok;
  }
  const message = oneLine(conditionOf(last.status.conditions, 'Failed')?.message ?? '');
  io.err(
    `${reference} failed: ${message}\nSee gantry logs ${target}, or resume it with: gantry retry ${target}\n`,
  );
  return exitCodes.failed;
}

/** Prints a line when a step starts, progresses, ends, or cannot start. */
function plainLines({ io, clock }: CommandContext, target: string): View {
  const printed = new Map<string, string>();
  const show = (workflow: Workflow, progress: FanOutProgress): void => {
    const steps = stepSummaries(workflow);
    const messageOf = stepMessages(workflow, steps);
    for (const step of steps) {
      if (step.phase === 'Waiting' && !step.message) continue;
      const duration = isOver(step) ? durationText(step, clock.now()) : '';
      const next = awaitsApproval(step) && `run: gantry approve ${target} --step ${step.name}`;
      const details = [oneLine(messageOf(step)), progressText(step, progress), next]
        .filter(Boolean)
        .join('; ');
      const line = `step ${step.name}: ${step.phase}${duration && ` after ${duration}`}${details && `: ${details}`}\n`;
      if (printed.get(step.name) !== line) io.out(line);
      printed.set(step.name, line);
    }
  };
  return { progressMs: 10_000, show, close: async () => {} };
}

/** Redraws on a timer, so that durations advance and a burst of changes costs one frame. */
function liveGraph({ io, clock, terminal }: CommandContext, first: Workflow, target: string): View {
  const closed = new AbortController();
  let workflow = first;
  let progress: FanOutProgress = new Map();
  let drawn: string[] = [];
  const draw = (): void => {
    const { columns, rows } = terminal.size();
    // A pseudo-terminal whose size was never set reports zero.
    const size = { columns: columns || 80, rows: rows || 24 };
    const lines = graphLines(workflow, {
      ...size,
      colours: io.colours,
      nowMs: clock.now(),
      target,
      progress,
    });
    if (lines.join('\n') === drawn.join('\n')) return;
    styled<'out'>(io).out(redrawText(drawn, lines, size.columns));
    drawn = lines;
  };
  const drawing = repeat(draw, { clock, intervalMs: redrawMs, signal: closed.signal }).then(draw);
  return {
    progressMs: 1000,
    show(state, items) {
      progress = items;
      workflow = state;
    },
    close() {
      closed.abort();
      return drawing;
    },
  };
}
