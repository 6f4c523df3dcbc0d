/** Watches the objects that get ports of the machine, opens the ports, and reports them in two files. */
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Gateway, HTTPRoute, Ingress, IngressClass, Service } from '../../../api/kinds/resources.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import { servedIngresses } from '../../../controllers/networking/ingress/served-ingresses.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { readJson, writeJson } from '../../host/json-file.ts';
import type { ClusterRecord } from '../cluster-home.ts';
import { decidePorts } from './decide-ports.ts';
import { decideUrls, type UrlSources } from './decide-urls.ts';
import type { Forward } from './forwarder.ts';
import { localUrlsFile } from './local-urls.ts';
import { OpenPorts } from './open-ports.ts';
import type { PortState } from './port-states.ts';

interface PublisherOptions {
  client: Client;
  forward: Forward;
  logger: Logger;
  recordFile: string;
  stateFile: string;
}

/** Publishes until `stopped` resolves, and then closes the ports and removes the files. */
export async function runPublisher(options: PublisherOptions, stopped: Promise<void>): Promise<void> {
  const { forward, logger, recordFile, stateFile } = options;
  const runDirectory = dirname(stateFile);
  await mkdir(runDirectory, { recursive: true, mode: 0o711 });
  // A power failure can leave the file empty.
  const ports = new OpenPorts(forward, await readJson<PortState[]>(stateFile).catch(() => []));
  const urlsFile = localUrlsFile({ runDirectory });
  const removeFiles = () => Promise.all([stateFile, urlsFile].map((file) => rm(file, { force: true })));
  await removeFiles();
  const [writeStates, writeUrls] = [changeWriter(stateFile), changeWriter(urlsFile)];
  const { informers, read } = watchSources(options);
  const step = async (): Promise<void> => {
    const record = await readJson<ClusterRecord>(recordFile);
    if (!record || !informers.every(({ hasSynced }) => hasSynced)) return;
    const sources = read();
    const states = await ports.sync(decidePorts(sources, record));
    if (await writeStates(states))
      for (const { namespace, service, problem } of states)
        if (problem) logger.warn({ namespace, service }, problem);
    await writeUrls(decideUrls(sources, states));
  };
  const loop = new Loop({ name: 'open host ports', step, intervalMs: 1000, logger }).start();
  for (const informer of informers) {
    informer.onChange(() => loop.wake());
    informer.onList(() => loop.wake());
  }
  // Only one informer retries while the API server starts, which leaves the CPU to it.
  const [first, ...others] = informers;
  await Promise.race([first!.start().whenSynced(), stopped]);
  for (const informer of others) informer.start();
  await stopped;
  await Promise.all([loop, ...informers].map((each) => each.stop()));
  await ports.sync([]);
  await removeFiles();
}

function watchSources({ client, logger }: PublisherOptions) {
  const services = new Informer({ client, resource: Service, logger });
  const ingresses = new Informer({ client, resource: Ingress, logger });
  const classes = new Informer({ client, resource: IngressClass, logger });
  const gateways = new Informer({ client, resource: Gateway, logger });
  const routes = new Informer({ client, resource: HTTPRoute, logger });
  const read = (): UrlSources => {
    const all = ingresses.cache.list();
    const served = new Set(servedIngresses({ ingresses: all, classes: classes.cache.list() }));
    return {
      services: services.cache.list(),
      ingresses: [...served],
      unserved: all.filter((ingress) => !served.has(ingress)),
      gateways: gateways.cache.list(),
      routes: routes.cache.list(),
    };
  };
  return { informers: [services, ingresses, classes, gateways, routes], read };
}

/** Returns a function that writes a list to the file if it has changed, and returns whether it had. */
function changeWriter(file: string): (list: readonly object[]) => Promise<boolean> {
  let written: readonly object[] = [];
  return async (list) => {
    if (isDeepStrictEqual(list, written)) return false;
    await writeJson(file, list);
    written = list;
    return true;
  };
}
