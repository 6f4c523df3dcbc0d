/**
 * A component with bugs, for hung-components.test.ts: `faulty-component ROLE KUBECONFIG`. It is put together like
 * the real controllers and scheduler, but fails on any object whose label `fault` names one of the faults below.
 */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { loadConfigFile } from '../../client/access/kubeconfig.ts';
import { controller } from '../../client/controller.ts';
import { connect } from '../../client/http-client.ts';
import { Quarantine } from '../../client/quarantine/quarantine.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { runProcess } from '../../lib/process-lifecycle.ts';
import { stderrLogger as logger } from '../../lib/stderr-logger.ts';
import { startHeartbeat } from '../../lib/work-tracer.ts';
import { defaultPlugins, Profile } from '../../scheduler/core/profile.ts';
import { Scheduler } from '../../scheduler/scheduler.ts';

function spin(): never {
  for (;;);
}

const faults: Record<string, () => unknown> = {
  spin,
  'spin-in-promises': async () => {
    for (;;) await Promise.resolve();
  },
  block: () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
  memory: () => {
    for (const kept: number[][] = []; ;) kept.push(new Array(100_000).fill(0.5));
  },
  reject: () => void sleep(systemClock, 5).then(() => Promise.reject(new Error('a bug'))),
};

/** Each reconcile waits first, so that many are in progress when one of them fails. */
const configMaps = controller(ConfigMap)
  .options({ concurrency: 16 })
  .reconcile(async ({ metadata, data }, { client, clock }) => {
    await sleep(clock, 20);
    const fault = faults[metadata.labels?.['fault'] ?? ''];
    if (fault) await fault();
    else if (data?.['state'] === 'new')
      await client.patch(ConfigMap, metadata, { type: 'merge', body: { data: { state: 'reconciled' } } });
    return { requeueAfterMs: 200 };
  });

runProcess(async () => {
  const [component = '', kubeconfig] = process.argv.slice(2);
  const client = connect(await loadConfigFile(kubeconfig!));
  const guard = new Quarantine({ client, component, tracer: startHeartbeat(process.env), logger });
  await guard.start();
  const { signal } = new AbortController();
  if (component === 'controllers')
    return new ControllerRuntime({ client, component, guard }).add(configMaps).run(signal);
  const plugin = {
    name: 'Faulty',
    preEnqueue: ({ key }: { key: string }) => (key.endsWith('/bad') ? spin() : undefined),
  };
  const profile = new Profile([...defaultPlugins, { plugin }]);
  const scheduler = new Scheduler({ client, name: 'default-scheduler', profile, guard });
  scheduler.watch();
  await scheduler.lead(client, signal);
});
