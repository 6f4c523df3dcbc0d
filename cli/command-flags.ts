/** Flags shared by several commands. */

/**
 * A command-line flag. `flags` is its syntax in the format of the commander library, such as `-l, --selector
 * <labels>`. A flag with a default always has a value after parsing.
 */
export interface CommandFlag {
  flags: string;
  description: string;
  default?: string | boolean;
  /** The values that the flag accepts. */
  choices?: readonly string[];
  /** Whether the flag may be repeated. If so, the option's value is a string[]. */
  repeatable?: boolean;
}

export const selector: CommandFlag = {
  flags: '-l, --selector <labels>',
  description: 'label selector to filter on, such as app=web,tier!=db',
};
export const fieldSelector: CommandFlag = {
  flags: '--field-selector <fields>',
  description: 'field selector to filter on, such as spec.nodeName=n1',
};
export const allNamespaces: CommandFlag = {
  flags: '-A, --all-namespaces',
  description: 'include objects in all namespaces',
};
export const all: CommandFlag = { flags: '--all', description: 'select all objects of the given type' };
export const filename: CommandFlag = {
  flags: '-f, --filename <file>',
  description: 'file or directory to read, or - for standard input; may be repeated',
  repeatable: true,
};
export const recursive: CommandFlag = {
  flags: '-R, --recursive',
  description: 'read directories given with -f recursively',
};
export const dryRun: CommandFlag = {
  flags: '--dry-run [mode]',
  description: "make no changes: 'client' does not send the request; 'server' sends it for validation only",
};
export const validate: CommandFlag = {
  flags: '--validate [mode]',
  description: 'how to handle unknown fields: strict (reject), warn or ignore',
};
export const output: CommandFlag = {
  flags: '-o, --output <format>',
  description: 'output format: yaml, json, name, jsonpath=… or custom-columns=…',
};
export const ignoreNotFound: CommandFlag = {
  flags: '--ignore-not-found',
  description: 'do not fail if an object does not exist',
};
export const profile: CommandFlag = {
  flags: '--profile <name|file>',
  description:
    "scheduling profile to use instead of the scheduler's current one: a built-in name such as 'spread', or a YAML file",
};
export const memberCluster: CommandFlag = {
  flags: '--cluster <member>',
  description: 'read from this member cluster, through the hub',
};
export const allClusters: CommandFlag = {
  flags: '--all-clusters',
  description: 'read from all member clusters, through the hub',
};
