/**
 * A program that creates numbered ConfigMaps with the SDK until it is killed. It prints the name of each one whose
 * creation the cluster has acknowledged.
 *
 *   steady-writer.ts KUBECONFIG
 */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { connect } from '../../client/http-client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';

const client = connect(await loadClusterConfig([process.argv[2]!]));

async function write(writer: string): Promise<never> {
  for (let number = 0; ; number++) {
    const metadata = { name: `${writer}-${number}` };
    await client.create(ConfigMap, { metadata }).then(
      () => console.log(metadata.name),
      () => undefined,
    );
    await sleep(systemClock, 200);
  }
}

await Promise.all(['a', 'b', 'c', 'd'].map(write));
