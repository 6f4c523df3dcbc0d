/** A user of the dashboard. Everything that the pages read and do uses this user's permissions. */
import type { Client } from '../../client/client.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ClusterAccess } from '../../operations/objects/cluster-access.ts';
import { openExec } from '../../operations/tasks/open-exec.ts';
import type { ActionRequest } from '../protocol/http.ts';
import { type ActionContext, type ActionObserver, allowedActions, runAction } from './actions.ts';
import { KindCatalog } from './kind-catalog.ts';
import { timelineEntries } from './timeline.ts';

export interface Viewer {
  /** The authenticated user's name. Unset in `gantry dashboard`, which has a single user. */
  userName?: string;
  client: Client;
  withWarningHandler: (onWarning: (text: string) => void) => Client;
  kinds: KindCatalog;
  /** Returns the timeline of an object, such as `job/web`, or of the cluster. */
  timeline: (about: About) => Promise<object>;
  allowedActions: (about: About & { target: string }) => Promise<readonly string[]>;
  /** Performs an action, such as restarting a job, and returns a success message. */
  runAction: (action: ActionRequest, observer: ActionObserver) => Promise<string>;
  /** Returns the URLs of a local cluster on the user's machine. Set only in `gantry dashboard`. */
  localUrls?: () => Promise<string[]>;
  openShell: (place: ShellPlace) => Promise<ChannelSocket>;
}

export interface About {
  target: string | undefined;
  namespace: string | undefined;
}

export interface ShellPlace {
  namespace: string;
  task: string;
  container: string;
}

/** A connection to the cluster that uses the dashboard user's credentials. */
export interface ViewerConnection extends Omit<ClusterAccess, 'discovery'> {
  withWarningHandler: (onWarning: (text: string) => void) => Client;
  openStream: (path: string) => Promise<ChannelSocket>;
  prepareDeployer?: ActionContext['prepareDeployer'];
}

/** The exec request that opens a shell in a container. It runs bash if the container has it, and sh otherwise. */
const shell = {
  command: ['sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh'],
  stdin: true,
  tty: true,
  stdout: true,
  stderr: false,
};
const dayMs = 86_400_000;

/**
 * Creates the Viewer (dashboard user) for a cluster connection. `signal` must abort when the dashboard server
 * shuts down.
 */
export function createViewer(
  connection: ViewerConnection,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Viewer {
  const kinds = new KindCatalog(connection.client, clock);
  const access = (): ClusterAccess => ({ ...connection, discovery: kinds.discovery });
  return {
    client: connection.client,
    withWarningHandler: (onWarning) => connection.withWarningHandler(onWarning),
    kinds,
    timeline: (about) => timelineEntries(access(), { ...about, from: clock.now() - dayMs }, signal),
    allowedActions: (about) => allowedActions({ client: connection.client, kinds }, about),
    openShell: ({ namespace, task, container }) =>
      openExec({ ...connection, namespace }, { task, container }, shell),
    runAction(action, observer) {
      const client = connection.withWarningHandler((text) => observer.onWarning(`Warning: ${text}`));
      return runAction({ ...access(), ...observer, kinds, client, clock, signal }, action);
    },
  };
}
