/** Finds the parts of a device's CDI spec that the node's driver cannot apply, so that the task can report them. */
import type { ContainerEdits } from './cdi-spec.ts';

const appliedFields: readonly string[] = ['env', 'deviceNodes', 'mounts', 'hooks', 'additionalGids'];
const hookNames: readonly string[] = [
  'prestart',
  'createRuntime',
  'createContainer',
  'startContainer',
  'poststart',
  'poststop',
];
/** Device fields that CRI cannot pass. The container engine takes their values from the device file on the node. */
const fieldsFromNode = ['fileMode', 'uid', 'gid'] as const;

/** Returns the sorted paths of the ignored fields, such as `intelRdt` or `deviceNodes.gid`. */
export function ignoredEdits(edits: readonly ContainerEdits[], driver: string): string[] {
  const ignored = edits.flatMap((edit) => [
    ...Object.keys(edit).filter((field) => !appliedFields.includes(field)),
    ...(edit.hooks ?? []).flatMap(({ hookName }) =>
      hookNames.includes(hookName) ? [] : `hooks.${hookName}`,
    ),
    ...(driver === 'cri' ? ignoredByCri(edit) : []),
  ]);
  return [...new Set(ignored)].sort();
}

function ignoredByCri({ deviceNodes = [], mounts = [] }: ContainerEdits): string[] {
  const given = fieldsFromNode.filter((field) => deviceNodes.some((node) => node[field] !== undefined));
  const hasOtherType = mounts.some(({ type = 'bind' }) => !['', 'none', 'bind', 'rbind'].includes(type));
  return [...given.map((field) => `deviceNodes.${field}`), ...(hasOtherType ? ['mounts.type'] : [])];
}
