/**
 * Finds the nodes that lack outbound traffic, from the pulls that are failing on them. The test contacts no outside
 * host itself, so it reports nothing if no pull fails.
 */
import { Task } from '../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../api/kinds/tasks/container-health.ts';
import { explainPullFailure, type PullFailureCause } from '../../api/kinds/tasks/pull-failure.ts';
import { listPages } from '../../client/list-pages.ts';
import { messageOf } from '../../lib/errors.ts';
import type { TestContext } from './test-context.ts';

/** A cause is only a warning if the user chose it, or if it is more likely a fault of one image name or registry. */
const severities: Partial<Record<PullFailureCause, 'fail' | 'warn'>> = {
  DNSUnavailable: 'fail',
  HostUnreachable: 'fail',
  ProxyFailed: 'fail',
  Offline: 'warn',
  HostNotFound: 'warn',
  CertificateUntrusted: 'warn',
  TLSFailed: 'warn',
  RegistryUnavailable: 'warn',
};

export async function reportFailedPulls({
  client,
  signal,
  results,
}: Pick<TestContext, 'client' | 'signal' | 'results'>): Promise<void> {
  const report = (task: Task): void => {
    for (const { pullFailure } of containerStatusesOf(task)) {
      const severity = pullFailure && severities[pullFailure.cause];
      if (!severity) continue;
      const { problem, advice } = explainPullFailure(pullFailure);
      results[severity]('outbound', task.spec.nodeName ?? '', {
        message: `a pull fails: ${problem}`,
        advice,
      });
    }
  };
  try {
    for await (const { items } of listPages(client, Task, { fieldSelector: 'status.phase=Pending', signal }))
      items.forEach(report);
  } catch (error) {
    const message = `not tested: ${messageOf(error)}`;
    results.add({
      check: 'outbound',
      status: 'warning',
      message,
      advice: "use an administrator's kubeconfig",
    });
  }
}
