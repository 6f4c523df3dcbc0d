/**
 * Sorts the test files into suites. `npm test` runs `unit` and `smoke`; `npm run test:full` adds `integration` and `e2e`.
 * A file that is not an end-to-end test is an integration test if it starts another program through one of the kits below, or is listed as slow.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '..');

const kitsThatStartPrograms = [
  'test/kit/acme-server.ts',
  'test/kit/api-server-process.ts',
  'test/kit/browser.ts',
  'test/kit/etcd.ts',
  'test/kit/kubectl.ts',
  'test/kit/registry.ts',
  'test/controllers/ingress/proxy.ts',
  'test/controllers/kubernetes/controller-manager.ts',
];

/** These start programs without a kit, or spend many seconds on random inputs, simulations, long scenarios or cryptography. */
const slow = [
  'test/api/fuzz/fuzz.test.ts',
  'test/api/kinds/empty-objects.test.ts',
  'test/api/server/access/issuers/token-issuers.test.ts',
  'test/api/server/admission/guard-matrix.test.ts',
  'test/api/server/admission/likely-mistakes.test.ts',
  'test/api/server/apply/decide-apply.test.ts',
  'test/api/server/bad-input/bad-input.test.ts',
  'test/api/server/bad-input/empty-objects.test.ts',
  'test/api/server/http/upgrade.test.ts',
  'test/api/server/isolation/other-namespace.test.ts',
  'test/api/server/isolation/recreated-namespace.test.ts',
  'test/api/server/journal/journal.test.ts',
  'test/api/server/schema/fast-validation.test.ts',
  'test/api/store/embedded-crash.test.ts',
  'test/api/store/embedded-store.test.ts',
  'test/cli/atomic-rollback.test.ts',
  'test/cli/backup.test.ts',
  'test/cli/commands.test.ts',
  'test/cli/compose.test.ts',
  'test/cli/cron-runs.test.ts',
  'test/cli/health.test.ts',
  'test/cli/login.test.ts',
  'test/cli/nodes/drain-volumes.test.ts',
  'test/cli/process.test.ts',
  'test/cli/release.test.ts',
  'test/cli/restore-safety.test.ts',
  'test/cli/why.test.ts',
  'test/cli/workflows/commands.test.ts',
  'test/cluster/credentials/rotate-ca.test.ts',
  'test/cluster/etcd/membership.test.ts',
  'test/cluster/hung-components.test.ts',
  'test/controllers/alerts/alerts.test.ts',
  'test/controllers/backfill/reconcile.test.ts',
  'test/controllers/fleet/deployment/reconcile.test.ts',
  'test/controllers/backups/backups.test.ts',
  'test/controllers/backups/cluster-restore.test.ts',
  'test/controllers/backups/imports.test.ts',
  'test/controllers/backups/restores.test.ts',
  'test/controllers/node-maintenance/reconcile.test.ts',
  'test/controllers/backups/schedules.test.ts',
  'test/controllers/backups/scripts.test.ts',
  'test/controllers/certificate-signer/certificate-signer.test.ts',
  'test/controllers/certificate-signer/chains.test.ts',
  'test/controllers/cron-job/reconcile.test.ts',
  'test/controllers/cron-workflow/reconcile.test.ts',
  'test/controllers/deployment/reconcile.test.ts',
  'test/controllers/endpoints/reconcile.test.ts',
  'test/controllers/fleet/jobs/dispatch.test.ts',
  'test/controllers/fleet/jobs/faults.test.ts',
  'test/controllers/fleet/jobs/prepare.test.ts',
  'test/controllers/ingress/annotations/reports.test.ts',
  'test/controllers/job/after/sync-release.test.ts',
  'test/controllers/job/crashing-updates.test.ts',
  'test/controllers/job/follow-settings.test.ts',
  'test/controllers/job/properties.test.ts',
  'test/controllers/job/reconcile.test.ts',
  'test/controllers/main.test.ts',
  'test/controllers/node-lifecycle/node-lifecycle.test.ts',
  'test/controllers/node-pool/properties.test.ts',
  'test/controllers/node-pool/reconcile.test.ts',
  'test/controllers/preemption-grace/preemption-grace.test.ts',
  'test/controllers/release/prometheus.test.ts',
  'test/controllers/release/reconcile.test.ts',
  'test/controllers/release/resize.test.ts',
  'test/controllers/release/surplus.test.ts',
  'test/controllers/release/traffic-share.test.ts',
  'test/controllers/queue/fair-share.test.ts',
  'test/controllers/queue/hierarchy.test.ts',
  'test/controllers/queue/reconcile.test.ts',
  'test/controllers/queue/tenants.test.ts',
  'test/controllers/queue/unplaceable-updates.test.ts',
  'test/controllers/shared-storage/shared-storage.test.ts',
  'test/controllers/shared-storage/total-loss.test.ts',
  'test/controllers/vertical-autoscaler/properties.test.ts',
  'test/controllers/vertical-autoscaler/reconcile.test.ts',
  'test/controllers/volumes/claim-size.test.ts',
  'test/controllers/volumes/move/reconcile.test.ts',
  'test/controllers/volumes/move/scripts.test.ts',
  'test/controllers/volumes/populate/snapshots.test.ts',
  'test/controllers/workflow/bucket-scripts.test.ts',
  'test/controllers/workflow/crashes.test.ts',
  'test/controllers/workflow/data.test.ts',
  'test/controllers/workflow/limits.test.ts',
  'test/controllers/workflow/values.test.ts',
  'test/controllers/workloads/requests.test.ts',
  'test/dashboard/server/live.test.ts',
  'test/dashboard/server/object-routes.test.ts',
  'test/docs/manifest-examples.test.ts',
  'test/docs/several-machines.test.ts',
  'test/kit/summary-reporter.test.ts',
  'test/nodeagent/distributed/mpi.test.ts',
  'test/nodeagent/fetch/fetch-files.test.ts',
  'test/nodeagent/logs/archive/bucket-archive.test.ts',
  'test/nodeagent/volumes/csi/csi-mounter.test.ts',
  'test/operations/lock/guarded-program.test.ts',
  'test/operations/compose/oracle.test.ts',
  'test/operations/simulate/policies.test.ts',
  'test/processes.test.ts',
  'test/scheduler/core/class-index.test.ts',
  'test/scheduler/liveness.test.ts',
  'test/scheduler/plans.test.ts',
  'test/scheduler/properties.test.ts',
  'test/scheduler/sim/elastic-policies.test.ts',
  'test/scheduler/sim/gpu-study.test.ts',
  'test/structure/fast-spread.test.ts',
];

const smoke = ['test/e2e/smoke.test.ts'];

/** End-to-end tests outside test/e2e. */
const endToEnd = ['test/docs/tutorial.test.ts'];

const testFiles = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => `test/${file}`);

const knownImports = new Map<string, string[]>();

/** Returns the files under test/ that `file` imports. */
function importsOf(file: string): string[] {
  const found =
    knownImports.get(file) ??
    [...readFileSync(join(root, file), 'utf8').matchAll(/^import (?!type )[^;]*?from '(\.[^']+\.ts)';/gm)]
      .map(([, target = '']) => join(dirname(file), target))
      .filter((target) => target.startsWith('test/'));
  knownImports.set(file, found);
  return found;
}

function startsPrograms(file: string): boolean {
  const reached = new Set([file]);
  for (const each of reached) for (const target of importsOf(each)) reached.add(target);
  return kitsThatStartPrograms.some((kit) => reached.has(kit));
}

function suiteOf(file: string): 'unit' | 'smoke' | 'integration' | 'e2e' {
  if (smoke.includes(file)) return 'smoke';
  if (file.startsWith('test/e2e/') || endToEnd.includes(file)) return 'e2e';
  return slow.includes(file) || startsPrograms(file) ? 'integration' : 'unit';
}

export function filesOf(suite: ReturnType<typeof suiteOf>): string[] {
  return testFiles.filter((file) => suiteOf(file) === suite);
}
