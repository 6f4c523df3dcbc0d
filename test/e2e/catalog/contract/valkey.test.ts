// @module-tag release
/** The operating contract of the template valkey. */
import { describe, expect } from 'vitest';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { needs, root } from '../../../kit/prerequisites.ts';
import { imageNameOf, images, valkey } from '../images.ts';
import type { TemplateAdapter } from './adapter.ts';
import { operatingContract } from './contract.ts';

const cli = 'timeout 5 valkey-cli -e --no-auth-warning -u "$(cat $SECRETS/$APP-url)"';

const adapter: TemplateAdapter<void> = {
  template: 'valkey',
  nodes: 1,
  images: () => ({ [imageNameOf('valkey')]: images.valkey() }),
  values: ['size=160Mi', 'memory=64Mi'],
  restartingValue: `image=docker.io/${imageNameOf('valkey')}`,
  client: {
    secrets: ['url'],
    write: `${cli} rpush ledger $1`,
    list: `${cli} lrange ledger 0 -1`,
    destroy: `${cli} flushall`,
    refusal: /WRONGPASS/,
  },
  volumes: [
    {
      parameter: 'size',
      grownTo: '320Mi',
      claims: /valkey-db-0/,
      exhaust: ({ client }) =>
        eventuallyPasses(() =>
          expect(client.run(`head -c 2000000 /dev/zero | ${cli} -x set ballast`)).rejects.toThrow(),
        ),
    },
  ],
  survivesNodeLoss: false,
  version: async ({ client }) => /valkey_version:(\S+)/.exec(await client.run(`${cli} info server`))![1]!,
  async backUp(rig) {
    await rig.act('volume backup valkey-db-0');
  },
  async restore(rig) {
    await rig.act('volume restore valkey-db-0');
    return 'db';
  },
};

describe('the operating contract of valkey', needs(root, valkey), () => {
  operatingContract(adapter, (step) => {
    step('reports a full queue, which consumers can still read', async (rig) => {
      await rig.client.run(`${cli} rpush orders a b; ${cli} setrange ballast 33000000 x`);
      await rig.untilProblem(/--set memory=/);
      await expect(rig.client.run(`${cli} rpush orders c`)).rejects.toThrow('OOM command not allowed');
      expect(await rig.client.run(`${cli} lpop orders`)).toBe('a');
      expect(await rig.gantry('why application/db')).toContain('--set memory=');
      await rig.untilAlert(/MemoryAlmostFull/);
      await rig.act('app sync db --set memory=80Mi');
      // The earlier limit is too low for the data.
      await rig.act('app rollback db');
      await rig.untilRecovered();
      await rig.client.run(`${cli} del ballast`);
    });

    step('starts although a power cut has left zeros at the end of its log', async (rig) => {
      const damage = 'head -c 70000 /dev/zero >>$(ls /data/appendonlydir/*.incr.aof | tail -n 1)';
      await rig.gantry('exec db-0 -- sh -ec', `valkey-cli client pause 600000 write; ${damage}`);
      await rig.act('delete pod/db-0');
      await rig.untilRecovered();
      expect(await rig.gantry('logs db-0')).toContain('dropping 65536 zero bytes');
    });

    step('reports a failed rewrite of the log, and connections that are nearly used up', async (rig) => {
      const inServer = (script: string): Promise<string> => rig.gantry('exec db-0 -- sh -ec', script);
      // A directory takes the name of a file that each rewrite creates.
      const obstacle = '/data/appendonlydir/temp-appendonly.aof.manifest';
      await inServer(`mkdir ${obstacle}; valkey-cli bgrewriteaof`);
      await rig.untilProblem(/its last rewrite failed/);
      await inServer(`rmdir ${obstacle}; valkey-cli bgrewriteaof`);
      await rig.untilRecovered();
      await inServer('valkey-cli config set maxclients 1');
      await rig.untilProblem(/over 90% of maxclients/);
      await eventuallyPasses(() => inServer('valkey-cli -e config set maxclients 10000'));
    });
  });
});
