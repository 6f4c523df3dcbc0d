/** Finds the arguments of a command that a shell or an interpreter runs as code. Pure functions. */

export interface Command {
  words: readonly string[];
  /** Whether the words are arguments of the image's entrypoint, which is unknown and often a shell. */
  followsEntrypoint: boolean;
}

export interface ScriptArguments {
  certain: string[];
  /** Arguments that look like code, although no known program runs them. */
  possible: string[];
}

interface Interpreter {
  name: RegExp;
  /** Matches the start of an option that introduces code. The code follows in the same word, or as an operand. */
  option?: RegExp;
  /** The options whose value is the next word, and is not code. */
  withValue?: RegExp;
  /**
   * How many operands may precede an option, such as one in `su root -c SCRIPT`. Later options belong to another
   * program, as in `flock FILE tool -c CONFIG`. Defaults to 0.
   */
  leadingOperands?: number;
}

/** The programs that run code from an argument. Those without `option` run their first operand, except after `-f`. */
const interpreters: readonly Interpreter[] = [
  {
    name: /^((a|ba|da|k|mk|z|c|tc|fi|ya)?sh)$/,
    option: /^(-[a-zA-Z]{0,20}c[a-zA-Z]{0,20}$|--command\b)/,
    withValue: /^([-+][a-zA-Z]{0,20}[oO]|--rcfile|--init-file)$/,
  },
  {
    name: /^(su|runuser)$/,
    option: /^(-[a-z]{0,5}c|--(session-)?command\b)/,
    withValue: /^(-[a-z]{0,5}[sgGw]|--(shell|group|supp-group|whitelist-environment))$/,
    leadingOperands: 1,
  },
  {
    name: /^flock$/,
    option: /^(-[a-z]{0,5}c|--command\b)/,
    withValue: /^(-[a-z]{0,5}[wE]|--(timeout|wait|conflict-exit-code))$/,
    leadingOperands: 1,
  },
  { name: /^env$/, option: /^(-[iv]?S|--split-string\b)/, withValue: /^-[uC]$/ },
  { name: /^(i?python|pypy)[\d.]{0,10}$/, option: /^-[bBdEiIOPqsSuvx]{0,20}c/, withValue: /^-[WX]$/ },
  {
    name: /^(node|nodejs|bun|tsx|ts-node)$/,
    option: /^(-[ep]|--(eval|print)\b)/,
    withValue: /^(-r|--(require|import|loader|input-type|env-file))$/,
  },
  { name: /^deno$/, option: /^eval$/ },
  { name: /^(perl|ruby)[\d.]{0,10}$/, option: /^-[0-9aclnpstTwW]{0,20}[eE]/, withValue: /^-[ICr]$/ },
  { name: /^php[\d.]{0,10}$/, option: /^(-[rBRE]|--run\b)/, withValue: /^-[cd]$/ },
  {
    name: /^(R|Rscript|julia|lua[\d.]{0,10}|luajit|groovy)$/,
    option: /^(-[eE]|--eval\b)/,
    withValue: /^-[lpt]$/,
  },
  {
    name: /^(pwsh|powershell)(\.exe)?$/,
    option: /^--?(c|command)$/i,
    leadingOperands: Number.POSITIVE_INFINITY,
  },
  { name: /^[gm]?awk$/, withValue: /^-[vF]$/ },
];

/**
 * Treats an image's unknown entrypoint as a shell. It may have long options with one dash, such as `-subject`, so
 * only a group of common shell flags without repeats introduces code: `-c`, `-lc` or `-euxc`.
 */
const shellEntrypoint: Interpreter = {
  ...interpreters[0]!,
  option: /^-(?![a-zA-Z]{0,9}([a-zA-Z])[a-zA-Z]{0,9}\1)[eEfiluvx]{0,8}c[eEfiluvx]{0,8}o?$/,
};

/** The most words to examine after an interpreter's name, because a command may repeat such names many times. */
const maxOptions = 50;
const maxWordsPerCommand = 200;
const codeOption = /^(-[a-z]{0,5}[ce]|-{1,2}(command|eval|exec|execute|script|run|query|sql))(=|$)/i;
const shellSyntax = /[\s;|&<>`]/;

export function scriptArguments({ words, followsEntrypoint }: Command): ScriptArguments {
  const certain = new Set<string>();
  for (const [at, word] of words.slice(0, maxWordsPerCommand).entries()) {
    const program = word.slice(word.lastIndexOf('/') + 1);
    const interpreter = interpreters.find(({ name }) => name.test(program));
    if (interpreter)
      for (const script of scriptsOf(interpreter, words.slice(at + 1, at + 1 + maxOptions)))
        certain.add(script);
  }
  // Many programs have an option such as `-c CONFIG`, so count its value as a script only if it has shell syntax.
  if (followsEntrypoint && words[0]?.startsWith('-'))
    for (const script of scriptsOf(shellEntrypoint, words.slice(0, maxOptions)))
      if (shellSyntax.test(script)) certain.add(script);
  const possible = words.filter((word, at) => {
    if (certain.has(word)) return false;
    const followsOption = codeOption.test(words[at - 1] ?? '');
    // If the entrypoint is a shell, the word after a leading `-c` is the whole script, even without shell syntax.
    if (followsEntrypoint && at === 1 && followsOption) return true;
    const mayBeCode = followsOption || codeOption.test(word) || (followsEntrypoint && at === 0);
    return mayBeCode && /[\s;|&<>`'"]/.test(word);
  });
  return { certain: [...certain], possible };
}

function scriptsOf(
  { option, withValue, leadingOperands = 0 }: Interpreter,
  args: readonly string[],
): string[] {
  const scripts: string[] = [];
  let takesScript = option === undefined;
  let operands = 0;
  for (let at = 0; at < args.length; at++) {
    const word = args[at]!;
    const start = option?.exec(word)?.[0];
    if (start !== undefined) {
      // What follows the option in the same word is code, unless it is only more option letters.
      if (/^[a-zA-Z]*$/.test(word.slice(start.length))) takesScript = true;
      else scripts.push(word);
      // In `-co pipefail`, one word both introduces code (`c`) and takes the next word as its value (`o`).
      if (withValue?.test(word)) at++;
    } else if (option === undefined && word === '-f') break;
    else if (/^[-+]\S*$/.test(word)) {
      if (withValue?.test(word)) at++;
    } else if (takesScript) {
      scripts.push(word);
      takesScript = false;
      // Perl and others accept several `-e` scripts. Any other word after a script is an argument of that script.
      if (!option?.test(args[at + 1] ?? '') && leadingOperands === 0) break;
    } else if (++operands > leadingOperands) break;
  }
  return scripts;
}
