/** How the contract's tests operate the template object-store. */
import { expect } from 'vitest';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { imagesOf } from '../images.ts';
import type { TemplateAdapter } from './adapter.ts';
import type { Rig } from './rig.ts';

export const prelude = `bucket=$(cat $SECRETS/AWS_ENDPOINT_URL)/ledger
s3() {
  curl -sS --fail-with-body --max-time 10 --cacert $SECRETS/ca.crt -u app:$(cat $SECRETS/AWS_SECRET_ACCESS_KEY) \
    --aws-sigv4 aws:amz:us-east-1:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}
put() { name=$1; shift; s3 -X PUT -H 'content-type: text/plain' --data-binary @- $bucket/$name "$@"; }
urls() {
  last=0
  while page=$(s3 "$bucket?marker=$last") || exit; keys=$(echo "$page" | grep -oE '<Key>[0-9]+' | cut -c 6-); [ "$keys" ]; do
    for last in $keys; do echo "url = $bucket/$last"; done
  done
}
`;

const backedUp = ['index-db-maintenance-0', 'objects-db-0', 'objects-db-1', 'objects-db-2'];
export const exportIndex = (rig: Rig): Promise<string> =>
  rig.act('exec db-maintenance-0 -- sh /scripts/export.sh');
const untilRefused = (rig: Rig, script: string): Promise<void> =>
  eventuallyPasses(() => expect(rig.client.run(prelude + script)).rejects.toThrow(), 120_000);

export const adapter: TemplateAdapter<void> = {
  template: 'object-store',
  nodes: 3,
  images: () => imagesOf('object-store'),
  values: ['size=1Gi', 'indexSize=512Mi', 'memory=384Mi', 'cpu=10m'],
  restartingValue: 'memory=400Mi',
  client: {
    secrets: ['s3'],
    sources: [{ clusterTrustBundle: { signerName: 'gantry.dev/service', path: 'ca.crt' } }],
    prepare: `${prelude}s3 -I $bucket || s3 -X PUT $bucket`,
    // The pause keeps the number of objects small, because `list` downloads them all.
    write: `${prelude}sleep 1; echo $1 | put $1`,
    // A download from a lost node times out. curl repeats that, but not one that breaks off because a copy is stale.
    list: `${prelude}all=$(urls); [ -z "$all" ] || echo "$all" | s3 --retry 5 --config -`,
    destroy: `${prelude}urls | s3 -X DELETE --config -`,
    refusal: /SignatureDoesNotMatch/,
  },
  volumes: [
    {
      parameter: 'size',
      grownTo: '2Gi',
      claims: /objects-db-\d/,
      async exhaust(rig) {
        await untilRefused(rig, 'head -c 4000000 /dev/urandom | put ballast');
        await eventuallyPasses(async () =>
          expect(await rig.gantry('get job/db-maintenance -o jsonpath={.status.conditions}')).toContain(
            'NoWritableVolume',
          ),
        );
      },
    },
    {
      parameter: 'indexSize',
      grownTo: '1Gi',
      claims: /index-db-(index|maintenance)-\d/,
      async exhaust(rig) {
        await expect(exportIndex(rig)).rejects.toThrow('ENOSPC');
        const metadata = '-H "x-amz-meta-ballast: $(head -c 30000 /dev/urandom | base64 -w 0)"';
        await untilRefused(rig, `for n in $(seq 20); do echo | put ballast-$RANDOM ${metadata}; done`);
      },
    },
  ],
  survivesNodeLoss: true,
  version: async (rig) => /version \S+ (\S+)/.exec(await rig.gantry('exec db-0 -- weed version'))![1]!,
  // A gateway depends most on the first filer. The node also has a data server.
  mainTask: async () => 'db-index-0',
  async backUp(rig) {
    await exportIndex(rig);
    await Promise.all(backedUp.map((claim) => rig.act(`volume backup ${claim}`)));
  },
  async restore(rig) {
    await rig.act('app delete db');
    await rig.act('delete pvc -l object-store-index=db');
    await Promise.all(backedUp.map((claim) => rig.act(`volume restore ${claim}`)));
    await rig.act('app create db --template object-store');
    return 'db';
  },
};
