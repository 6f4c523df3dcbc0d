/**
 * Lists where buildah differs from BuildKit, each with the guard that works around the difference or refuses the
 * Dockerfile. test/e2e/dockerfiles.yaml has BuildKit's results, and docs/workloads/builds.md has a summary.
 *
 * Workarounds apply to every version, so that one Dockerfile gives one image on all machines.
 */
import {
  withNumericRoot,
  withoutGitSources,
  withoutSymbolicMode,
  withoutUnpack,
  withRootedExcludes,
} from './copy-workarounds.ts';
import { errorAtLine } from './dockerfile.ts';
import { nativePlatform } from './evaluate.ts';
import {
  flagOf,
  isStage,
  type LocalImage,
  type Mount,
  newStep,
  type Stage,
  type Step,
  triggersOf,
} from './stage.ts';
import {
  baseImageOf,
  clashingPorts,
  emptyContext,
  exposedPorts,
  exposeSteps,
  inExecForm,
  withArguments,
  withCopiedSource,
  withHashedId,
  withKnownOptions,
  withoutHeredocs,
  withoutSecretVariables,
  wordsOf,
} from './workarounds.ts';

export interface Build {
  target: Stage;
  /** buildah's minor version, such as 28 for 1.28. */
  minorVersion: number;
  /** How to get a newer buildah. */
  upgradeAdvice: string;
  network: 'host' | 'none';
  noCache: boolean;
  /** A random value that each --no-cache build replaces, so that later builds do not reuse older layers. */
  generation: string | undefined;
}

/** A stage after the guards have rewritten it for buildah. */
export interface GuardedStage {
  stage: Stage;
  steps: Step[];
  /** Flags of `buildah config` to apply to the base image first. */
  baseChanges: string[];
  skipsCache: boolean;
  protectsMountTargets: boolean;
  /** Whether RUN has to get the resource limits of this process. */
  setsLimits: boolean;
}

/** Changes the stage, or throws ApiError BadRequest. */
type Guard = (guarded: GuardedStage, build: Build) => void;

interface Difference {
  /** What buildah does. */
  behavior: string;
  /** The first minor version that agrees with BuildKit. Unset if 1.43 still differs. */
  fixedIn?: number;
  /** The function that handles the difference, or the name of the source file that already avoids it. */
  guard: Guard | `${string}.ts`;
}

/** The guards run in this order. */
const differences: readonly Difference[] = [
  // Variables and stages
  {
    behavior: 'reuses ENV, LABEL, USER and EXPOSE from the cache after an argument changed',
    guard: 'stage-state.ts',
  },
  { behavior: 'gives a stage none of the arguments of its base stage', fixedIn: 41, guard: 'evaluate.ts' },
  {
    behavior: 'rejects some substitutions, such as a default without a colon, and ignores # escape in values',
    guard: 'variables.ts',
  },
  { behavior: 'takes a stage name in another case for an image, and pulls it', guard: 'evaluate.ts' },
  { behavior: 'ignores # syntax, even if it names another language', guard: 'dockerfile.ts' },
  { behavior: 'uses a cached base image of another platform', guard: 'base-images.ts' },
  {
    behavior: 'skips an ignored directory although an exception with a wildcard matches in it',
    guard: 'context-files.ts',
  },

  // Syntax that buildah lacks
  {
    behavior: "runs the lines of a here-document as instructions, also in Ubuntu's 1.33",
    fixedIn: 33,
    guard: eachStep(withoutHeredocs),
  },
  {
    behavior: 'adds a Git repository with its .git and without its submodules, and rejects --keep-git-dir',
    guard: eachStep(withoutGitSources),
  },
  { behavior: 'rejects ADD --unpack', guard: eachStep(withoutUnpack) },
  unsupported('ADD --unpack of a download', undefined, (step) => flagOf(step, 'unpack')),
  { behavior: 'rejects a symbolic mode in --chmod', guard: eachStep(withoutSymbolicMode) },
  unsupported('a relative mode in --chmod with --from, or in ADD of local files', undefined, (step) =>
    /\D/.test(flagOf(step, 'chmod') ?? ''),
  ),
  {
    behavior: 'looks up root of --chown in /etc/passwd, which an image may lack',
    guard: eachStep(withNumericRoot),
  },
  unsupported('COPY --exclude', 38, (step) => flagOf(step, 'exclude')),
  { behavior: 'starts the patterns of --exclude at the root', guard: eachStep(withRootedExcludes) },
  unsupported('COPY --parents', 40, (step) => flagOf(step, 'parents') === 'true'),
  unsupported('ADD --checksum', 33, (step) => flagOf(step, 'checksum')),
  unsupported('RUN --network=none', 30, (step) => flagOf(step, 'network') === 'none'),
  unsupported('RUN --security=insecure', undefined, (step) => flagOf(step, 'security') === 'insecure'),
  unsupported('RUN --device', undefined, (step) => flagOf(step, 'device')),
  { behavior: 'rejects env= in a secret mount', fixedIn: 44, guard: eachStep(withoutSecretVariables) },
  unsupported('HEALTHCHECK --start-interval', 37, (step) => flagOf(step, 'start-interval')),
  {
    behavior: 'rejects --link and flags that have their default value, and lets RUN choose any network',
    guard: eachStep((step, _stage, { network }) => {
      if (network === 'none' && flagOf(step, 'network') === 'host')
        throw errorAtLine(step.line, 'RUN --network=host is not allowed in a build with --network none');
      const defaults = [
        'link=true',
        'link=false',
        'parents=false',
        'network=default',
        `network=${network}`,
        'security=sandbox',
      ];
      return [{ ...step, flags: step.flags.filter((flag) => !defaults.includes(flag.join('='))) }];
    }),
  },

  // Mounts
  {
    behavior:
      "keeps a changed source of a bind mount out of the cache key, mounts ignored files, keeps what RUN writes to the source, and follows a link to the machine's files",
    guard: eachMount(withCopiedSource),
  },
  {
    behavior: "takes the ID of a cache mount for a path, which can lead to any of the machine's directories",
    fixedIn: 38,
    guard: eachMount(withHashedId),
  },
  {
    behavior: 'rejects the size of a tmpfs mount, and a secret mount without an ID',
    guard: eachMount(withKnownOptions),
  },
  {
    behavior: 'gives a mount the type of the one before it, misreads ro=false, and rejects a relative target',
    guard: 'mount-options.ts',
  },
  {
    behavior: 'deletes what the image has at the target of a mount',
    fixedIn: 31,
    guard: (guarded, { minorVersion }) => {
      guarded.protectsMountTargets = minorVersion < 31;
    },
  },
  {
    behavior:
      'fails in newer versions if it may not raise the limits of RUN. Version 1.28 fails if they are given',
    guard: (guarded, { minorVersion }) => {
      guarded.setsLimits = minorVersion >= 39;
    },
  },

  // The image's files and settings
  {
    behavior: 'discards what RUN writes to a VOLUME',
    fixedIn: 37,
    guard: (guarded, build) => {
      const { target, minorVersion } = build;
      const { base, line } = guarded.stage;
      const inherited = isStage(base) ? [] : (base?.volumes ?? []);
      if (triggersOf(base).length === 0)
        guarded.baseChanges.push(...inherited.map((path) => `--volume=${path}-`));
      else if (inherited.length > 0 && minorVersion < 37)
        throw needsVersion('a base image with both VOLUME and ONBUILD', line, 37, build);
      const paths = [...(baseImageOf(target)?.volumes ?? []), ...wordsOf(target, 'VOLUME')];
      replaceAtEnd(
        guarded,
        'VOLUME',
        guarded.stage === target && paths.length > 0 ? [newStep('VOLUME', paths, target)] : [],
      );
    },
  },
  {
    behavior: 'keeps a range of EXPOSE as text, and drops a second protocol of a port',
    guard: (guarded, { target }) => {
      const [{ base }, clashing] = [guarded.stage, clashingPorts(target)];
      if (base === baseImageOf(target) && triggersOf(base).length === 0)
        guarded.baseChanges.push(...clashing.map((port) => `--port=${port}-`));
      const ports = guarded.stage === target ? [...clashing, ...exposedPorts(target)] : [];
      replaceAtEnd(guarded, 'EXPOSE', exposeSteps(ports, target));
    },
  },
  {
    behavior: 'creates a WORKDIR only with the next layer, and with the owner of that instruction',
    guard: eachStep((step) => {
      if (step.keyword !== 'WORKDIR') return [step];
      return [step, { ...newStep('COPY', ['.', '/'], step), flags: [['from', emptyContext]] }];
    }),
  },
  {
    behavior: 'ignores SHELL in CMD and ENTRYPOINT, and continues a line at \\ despite # escape',
    guard: eachStep((step) => [
      // buildah would take `[ "$A" ] && make` for a JSON list, and drop the rest.
      step.keyword === 'RUN' && !/^\[\s*"|\\$/.test(step.words[0] ?? '') ? step : inExecForm(step),
    ]),
  },
  {
    behavior: 'lets ENV win over a later ARG of the same name',
    guard: (guarded) => {
      guarded.steps = withArguments(guarded.steps);
    },
  },
  { behavior: 'fails if a wildcard of COPY matches nothing', guard: 'local-build.ts' },
  { behavior: 'removes the setuid and setgid bits from the files of the context', guard: 'local-build.ts' },

  // The cache
  {
    behavior: 'runs ONBUILD triggers itself, past these guards',
    guard: (guarded, { target, noCache }) => {
      const { base, line } = guarded.stage;
      const unguarded = triggersOf(base).find((text) =>
        /^\w+\s+(--\S+\s+)*--(mount|from)=|\s<<\S/.test(text),
      );
      if (unguarded)
        throw errorAtLine(
          line,
          `buildah cannot run the base image's trigger ${JSON.stringify(unguarded)} as Docker does`,
        );
      guarded.skipsCache = triggersOf(base).some((text) => noCache || /^(?!RUN\s).*\$/i.test(text));
      // Keep ONBUILD only in the target stage. evaluate.ts has already copied the others into the derived stages.
      const own = guarded.steps.filter(({ keyword }) => keyword === 'ONBUILD');
      replaceAtEnd(guarded, 'ONBUILD', guarded.stage === target ? own : []);
    },
  },
  unsupported('a here-document in ONBUILD', undefined, ({ heredocs = [] }) => heredocs.length > 0),
  {
    behavior: 'returns to the older layers in the build after one with --no-cache',
    fixedIn: 41,
    guard: ({ steps }, { generation }) => {
      const index = steps.findIndex(({ keyword }) => keyword === 'RUN');
      const run = steps[index];
      // Invalidate the cache with an optional secret mount instead of --no-cache: it mounts nothing, but its ID is
      // part of the cache key. The steps before the first RUN always give the same layers, so they stay cached.
      const mark = { type: 'secret', options: { id: `generation-${generation}` } };
      if (run && generation) steps[index] = { ...run, mounts: [...(run.mounts ?? []), mark] };
    },
  },
  {
    behavior: 'reuses the layers of FROM scratch that it built for another platform',
    fixedIn: 41,
    guard: ({ stage, steps }) => {
      const name = `GANTRY_${stage.platform.replace(/\W/g, '_')}=`;
      if (!stage.base && stage.platform !== nativePlatform) steps.unshift(newStep('ARG', [name], stage));
    },
  },
];

/** Returns the stages that the target needs, each after those that it reads. Throws ApiError BadRequest. */
export function guardStages(build: Build): GuardedStage[] {
  const stages = new Map<Stage, GuardedStage>();
  const visit = (stage: Stage): void => {
    if (stages.has(stage)) return;
    const guarded = {
      stage,
      steps: [...stage.steps],
      baseChanges: [],
      skipsCache: false,
      protectsMountTargets: false,
      setsLimits: false,
    };
    for (const { guard } of differences) if (typeof guard === 'function') guard(guarded, build);
    for (const source of [stage.base, ...sourcesOf(guarded)].filter(isStage)) visit(source);
    stages.set(stage, guarded);
  };
  visit(build.target);
  return [...stages.values()];
}

/** Returns the stages and images that the steps copy or mount. */
export function sourcesOf({ steps }: GuardedStage): (Stage | LocalImage)[] {
  return steps.flatMap(({ from, mounts = [] }) =>
    [from, ...mounts.map((mount) => mount.from)].flatMap((source) => source ?? []),
  );
}

function eachStep(rewrite: (step: Step, stage: Stage, build: Build) => Step[]): Guard {
  return (guarded, build) => {
    guarded.steps = guarded.steps.flatMap((step) => rewrite(step, guarded.stage, build));
  };
}

function eachMount(rewrite: (mount: Mount, step: Step, stage: Stage) => Mount): Guard {
  return eachStep((step, stage) => [
    { ...step, mounts: step.mounts?.map((mount) => rewrite(mount, step, stage)) },
  ]);
}

/** Removes the steps that have `keyword`, and appends `added` to the stage. */
function replaceAtEnd(guarded: GuardedStage, keyword: string, added: readonly Step[]): void {
  guarded.steps = [...guarded.steps.filter((step) => step.keyword !== keyword), ...added];
}

function unsupported(
  feature: string,
  fixedIn: number | undefined,
  isUsed: (step: Step) => unknown,
): Difference {
  const guard: Guard = ({ steps }, build) => {
    const step = steps.find(isUsed);
    if (step && (fixedIn === undefined || build.minorVersion < fixedIn))
      throw needsVersion(feature, step.line, fixedIn, build);
  };
  return { behavior: `lacks ${feature}`, fixedIn, guard };
}

function needsVersion(feature: string, line: number, fixedIn: number | undefined, build: Build): Error {
  return errorAtLine(
    line,
    fixedIn === undefined
      ? `buildah does not support ${feature}; change the instruction, or build the image with Docker and push it (docs/workloads/builds.md)`
      : `${feature} needs buildah 1.${fixedIn}, and this machine has 1.${build.minorVersion}; ${build.upgradeAdvice}`,
  );
}
