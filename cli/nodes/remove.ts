/** `gantry remove node/n3`: drained, taken out of the cluster, and its certificates are of no use afterwards. */
import { Node, PersistentVolume } from '../../api/kinds/resources.ts';
import { nodeWithDataOf, volumeWithClaim } from '../../api/kinds/storage/volume-names.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { objectPath } from '../../client/resource-path.ts';
import type { CommandFunction } from '../command.ts';
import { eachReported, exitCodes } from '../output/failure.ts';
import { nodeNames } from './cordon.ts';
import { type DrainOptions, drain } from './drain.ts';

export const remove: CommandFunction<DrainOptions> = async (context, args, options) => {
  const { client } = await context.session();
  const failed: string[] = [];
  const code = await eachReported(context, nodeNames(args), async (name) => {
    const { status } = await client.get(Node, { name });
    // Nobody would say of a silent node that its tasks have ended.
    const isDrained =
      !isConditionTrue(status.conditions, 'Ready') || (await drain(context, [name], options)) === 0;
    if (!isDrained) return void failed.push(name);
    // A user who may remove nodes need not be able to list volumes.
    const volumes = await client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${name}` }).then(
      ({ items }) => items.filter((volume) => nodeWithDataOf(volume) !== undefined),
      (error: unknown) => {
        if (!hasReason(error, 'Forbidden')) throw error;
        return [];
      },
    );
    await client.raw(objectPath(Node, { name }, 'removal'), { method: 'POST', body: {} });
    context.io.out(`node/${name} removed; 'gantry leave' on the machine removes what is left there\n`);
    if (volumes.length > 0)
      context.io.err(
        `Warning: the data of ${volumes.map(volumeWithClaim).join(', ')} stays on that machine; the claims are Lost until it joins again as ${name}\n`,
      );
  });
  return failed.length > 0 ? exitCodes.failed : code;
};
