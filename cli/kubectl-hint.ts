/**
 * Detects commands and flags that kubectl has but gantry does not implement. The error message can then
 * suggest kubectl, instead of only reporting an unknown command.
 */

const onlyInKubectl = ['edit', 'replace', 'debug', 'taint', 'events', 'auth', 'proxy'];

/**
 * Matches the global flags that take a value. The word after such a flag is skipped when looking for the
 * command name.
 */
const flagsWithValue = /^(--kubeconfig|--context|--name|--namespace|-n)$/;

/** Returns an error message that points to kubectl, or undefined if the command is not kubectl-only. */
export function kubectlHint(words: readonly string[]): string | undefined {
  const plain = words.filter(
    (word, at) => !word.startsWith('-') && !flagsWithValue.test(words[at - 1] ?? ''),
  );
  const [first = '', second] = plain;
  if (onlyInKubectl.includes(first)) return byKubectl(first);
  if (first === 'create' && second !== undefined && !words.some((word) => /^(-f|--filename)/.test(word)))
    return byKubectl(`create ${second}`);
  if (
    ['apply', 'create', 'delete', 'diff'].includes(first) &&
    words.some((word) => /^(-k|--kustomize)/.test(word))
  )
    return `unknown option '-k': use 'kubectl kustomize DIRECTORY | gantry ${first} -f -'`;
  return undefined;
}

function byKubectl(command: string): string {
  return `unknown command '${command}': use 'kubectl ${command}', which works with this cluster`;
}
