/** The process that tries kinds, each with a new API server and controllers, on the simulation's virtual time. */
import '../simulation/kernel/system-calls.ts';
import './no-network.ts';
import { inspect } from 'node:util';
import { builtinKinds } from '../../api/kinds/registry.ts';
import { createAuthenticator } from '../../api/server/access/authenticate.ts';
import { createApiServer } from '../../api/server/server.ts';
import { openMemoryStore } from '../../api/store/memory-store.ts';
import { runControllers } from '../../controllers/run-controllers.ts';
import { Memo } from '../../lib/memo.ts';
import { ControlPlane } from '../controllers/control-plane.ts';
import { delay, kernel } from '../simulation/kernel/kernel.ts';
import { logger } from '../simulation/kernel/trace.ts';
import type { Cluster } from './editor.ts';
import { type Report, tryKind } from './inputs.ts';
import { editorKinds, titleOf } from './kinds.ts';

async function startCluster(): Promise<Cluster> {
  const store = openMemoryStore();
  const server = createApiServer({
    store,
    kinds: builtinKinds,
    authenticator: createAuthenticator(),
    logger,
  });
  await server.start();
  const plane = ControlPlane.around({ server, store });
  const { signal } = new AbortController();
  void runControllers({ client: plane.controllersClient(), component: 'gantry-controllers', logger, signal });
  await delay(1000);
  return { server, plane };
}

// A memo holds only small inputs, so it would make linear work seem to grow faster, and depend on the earlier kinds.
Memo.prototype.get = (key, compute) => compute(key);
Error.stackTraceLimit = 4;
process.on('disconnect', () => process.exit());
process.on('message', async (title: string) => {
  let report: Report | undefined;
  const error = await kernel.run(1, async () => {
    report = await tryKind(await startCluster(), editorKinds.find((kind) => titleOf(kind) === title)!);
  });
  process.send?.({ report, error: error && inspect(error) });
});
