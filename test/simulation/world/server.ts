/** A server of the control plane: the real API server, controllers and scheduler, each as a supervised process. */
import { randomUUID } from 'node:crypto';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { builtinKinds } from '../../../api/kinds/registry.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { createApiServer } from '../../../api/server/server.ts';
import type { Client } from '../../../client/client.ts';
import { LeaderElection } from '../../../client/leader-election.ts';
import type { WorkGuard } from '../../../client/quarantine/work-guard.ts';
import { SharedInformers } from '../../../client/shared-informers.ts';
import { runControllers } from '../../../controllers/run-controllers.ts';
import { systemClock } from '../../../lib/clock.ts';
import { FairTurns } from '../../../lib/fair-turns.ts';
import { Scheduler } from '../../../scheduler/scheduler.ts';
import { self } from '../kernel/kernel.ts';
import { logger } from '../kernel/trace.ts';
import { agentClient } from './agent-client.ts';
import type { Endpoint } from './network.ts';
import { SupervisedHost } from './supervised-host.ts';
import type { World } from './world.ts';

export class Server extends SupervisedHost {
  readonly #endpoint: Endpoint = { host: this };

  constructor(name: string, world: World) {
    super(name, world);
    world.network.endpoints.set(`https://${name}`, this.#endpoint);
  }

  protected boot(): void {
    this.supervise('api', () => this.#runApiServer());
    this.supervise('controllers', async () => this.#runControllers());
    this.supervise('scheduler', async () => this.#runScheduler());
  }

  async #runApiServer(): Promise<void> {
    const { objects, network } = this.world;
    const server = createApiServer({
      store: objects.connect(network),
      kinds: builtinKinds,
      authenticator: {
        authenticate() {
          throw new ApiError('Unauthorized', 'a simulated connection carries its user');
        },
      },
      batchWrites: network.endpoints.size > 1,
      nodeClient: agentClient(this.world),
      turns: new FairTurns(systemClock),
      logger,
    });
    await server.start();
    this.#endpoint.listener = { process: self(), server };
  }

  #runControllers(): void {
    const component = 'gantry-controllers';
    const client = this.#clientOf(component);
    const guard: WorkGuard = {
      holds: () => false,
      run: ({ worker }, reconcile) => {
        for (const listener of this.world.onReconcile) listener(worker);
        return reconcile();
      },
    };
    const options = {
      guard,
      component,
      logger,
      shared: new SharedInformers({ client, logger }),
      machineProviders: '/providers',
    };
    lead(client, component, (fenced, signal) =>
      runControllers({ ...options, client: fenced, signal, turns: new FairTurns(systemClock) }),
    );
  }

  #runScheduler(): void {
    const client = this.#clientOf('gantry-scheduler');
    const scheduler = new Scheduler({ client, name: 'default-scheduler', logger });
    scheduler.watch();
    lead(client, 'gantry-scheduler', (fenced, signal) => scheduler.lead(fenced, signal));
  }

  #clientOf(component: string): Client {
    return this.world.network.client({
      name: `system:${component}`,
      groups: ['system:gantry', 'system:authenticated'],
    });
  }
}

function lead(
  client: Client,
  name: string,
  work: (fenced: Client, signal: AbortSignal) => Promise<void>,
): void {
  const election: LeaderElection = new LeaderElection({
    client,
    lease: { namespace: systemNamespace, name },
    identity: `${self().host.name}_${randomUUID()}`,
    logger,
    onStarted: (signal) => work(election.fence(client), signal),
  });
  election.start();
}
