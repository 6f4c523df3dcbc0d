/** `gantry backfill`: runs a CronWorkflow for past scheduled times. */
import { CronWorkflow } from '../../api/kinds/resources.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { type BackfillPlan, createBackfill, planBackfill } from '../../operations/workflows/backfill.ts';
import type { CommandFunction } from '../command.ts';
import { exitCodes } from '../output/failure.ts';
import { printWarnings } from '../output/report.ts';
import { oneObject } from './one-object.ts';

export interface BackfillOptions {
  from?: string;
  to?: string;
  parallel: string;
  rerun?: boolean;
  dryRun?: boolean;
}

export const backfill: CommandFunction<BackfillOptions> = async ({ io, clock, session }, args, options) => {
  const { from, to, parallel, rerun = false, dryRun } = options;
  if (from === undefined || to === undefined)
    throw new UsageError('specify the range with --from and --to, such as --from 2026-11-01 --to 2026-11-30');
  if (!/^[1-9]\d{0,8}$/.test(parallel))
    throw new UsageError(`--parallel: expected a positive number, but got ${JSON.stringify(parallel)}`);
  const connected = await session();
  const { client } = connected;
  const cron = await client.get(CronWorkflow, await oneObject(args, CronWorkflow, connected));
  const plan = planBackfill(cron, { from, to, rerun }, clock.now());
  const warn = printWarnings(io);
  if (plan.isShortened) warn(`--to is in the future; the backfill ends now, at ${plan.to}`);
  if (dryRun) io.out(timesTable(plan, rerun));
  const skipped = rerun ? 0 : plan.times.filter(({ hasRun }) => hasRun).length;
  const left = plan.times.length - skipped;
  const skipping = skipped === 0 ? '' : `; ${skipped} already had a run (--rerun runs them again)`;
  const summary = `${left} of ${plan.times.length} scheduled times to run${skipping}`;
  if (dryRun || left === 0) {
    io.err(`${summary}\n`);
    return exitCodes.ok;
  }
  const spec = { from: plan.from, to: plan.to, parallelism: Number(parallel), ...(rerun ? { rerun } : {}) };
  const { name } = (await createBackfill(client, cron, spec)).metadata;
  const policy = cron.spec.concurrencyPolicy;
  if (policy !== 'Allow') warn(`concurrencyPolicy ${policy} does not apply to the workflows of a backfill`);
  io.out(`backfill/${name} created\n`);
  io.err(`${summary}\nFollow it with: gantry why backfill/${name}${connected.namespaceFlag ?? ''}\n`);
  return exitCodes.ok;
};

function timesTable({ times }: BackfillPlan, rerun: boolean): string {
  const action = (hasRun: boolean): string => (!hasRun ? 'run' : rerun ? 'run again' : 'skip');
  return formatTable([
    ['SCHEDULED TIME', 'DATE', 'ACTION'],
    ...times.map(({ time, date, hasRun }) => [time, date, action(hasRun)]),
  ]);
}
