/** Finds the images that a Dockerfile builds on. buildah interprets everything else. Pure functions. */

export interface BaseImage {
  /** The reference as the Dockerfile has it, such as `node:${VERSION}`. */
  written: string;
  /** The reference after the substitution of build arguments. */
  image: string;
  line: number;
}

interface Instruction {
  keyword: string;
  words: string[];
  line: number;
  hasHeredoc: boolean;
}

/** Returns the images in `FROM`, `COPY --from` and `RUN --mount=from=`, without stages and `scratch`. */
export function baseImagesOf(dockerfile: string, buildArgs: Readonly<Record<string, string>>): BaseImage[] {
  const variables = new Map<string, string>();
  const stages = new Set(['scratch']);
  const images: BaseImage[] = [];
  let isInStage = false;
  for (const { keyword, words, line } of instructionsOf(dockerfile)) {
    const add = (written: string | undefined): void => {
      if (written === undefined) return;
      const image = substitute(written, variables);
      if (!stages.has(image.toLowerCase()) && !/^\d+$/.test(image)) images.push({ written, image, line });
    };
    const flagCount = words.findIndex((word) => !word.startsWith('--'));
    if (keyword === 'ARG' && !isInStage)
      for (const [name = '', ...value] of words.map((word) => word.split('='))) {
        if (Object.hasOwn(buildArgs, name)) variables.set(name, buildArgs[name]!);
        else if (value.length > 0) variables.set(name, substitute(value.join('='), variables));
      }
    if (keyword === 'FROM') {
      const [image, _as, stage] = words.slice(flagCount);
      add(image);
      if (stage !== undefined) stages.add(stage.toLowerCase());
      isInStage = true;
    }
    if (keyword === 'COPY' || keyword === 'RUN')
      for (const flag of words.slice(0, flagCount)) add(/^--(?:mount=(?:.*,)?)?from=([^,]+)/.exec(flag)?.[1]);
  }
  return images;
}

/** Returns the line of the first instruction with a here-document, such as `RUN <<EOF`. */
export function firstHeredocLine(dockerfile: string): number | undefined {
  return instructionsOf(dockerfile).find(({ hasHeredoc }) => hasHeredoc)?.line;
}

function instructionsOf(dockerfile: string): Instruction[] {
  const continuation = /^(?:#.*=.*\r?\n)*#\s*escape\s*=\s*`/i.test(dockerfile) ? '`' : '\\';
  const lines = dockerfile.split('\n').map((line) => line.trimEnd());
  const instructions: Instruction[] = [];
  let [text, line] = ['', 0];
  for (let index = 0; index < lines.length; index++) {
    if (/^\s*(#|$)/.test(lines[index]!)) continue;
    if (text === '') line = index + 1;
    text += lines[index];
    if (text.endsWith(continuation)) {
      text = text.slice(0, -1);
      continue;
    }
    const [keyword = '', ...words] = text.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
    const last = index;
    for (const delimiter of words.flatMap((word) => /^<<-?["']?(\w+)["']?$/.exec(word)?.[1] ?? []))
      index = Math.max(
        index,
        lines.findIndex((each, at) => at > index && each.trim() === delimiter),
      );
    instructions.push({ keyword: keyword.toUpperCase(), words, line, hasHeredoc: index > last });
    text = '';
  }
  return instructions;
}

/** A variable without a known value stays, because it may be one that buildah defines, such as TARGETARCH. */
function substitute(word: string, variables: ReadonlyMap<string, string>): string {
  return word
    .replace(/["']/g, '')
    .replace(
      /\$(?:(\w+)|\{(\w+)(?::([-+])([^{}$]*))?\})/g,
      (whole: string, ...[plain, braced, operator, other = '']: (string | undefined)[]) => {
        const value = variables.get(plain ?? braced ?? '');
        if (operator === '-') return value || other;
        if (operator === '+') return value ? other : '';
        return value ?? whole;
      },
    );
}
