/**
 * The defaults that Kubernetes sets on each container of a Pod. Gantry adds them when a client reads a task
 * as a Pod. They need not be stored in the task, because they match a task's default behavior. Pure
 * functions.
 */
import { parseReference } from '../tasks/image-reference.ts';

type Json = Record<string, unknown>;

const containerFields = ['initContainers', 'containers', 'ephemeralContainers'];

function defaultsOf({ image }: Json): Json {
  const name = typeof image === 'string' ? parseReference(image) : undefined;
  // Leave imagePullPolicy unset in the Pod if the image tag is `latest`, because only the node knows the
  // default for that tag. It is normally Always. It is IfNotPresent if a user loaded the image onto the node
  // from an archive, so that a pull does not overwrite that image.
  const isFixed = name !== undefined && name.tag !== 'latest';
  return {
    terminationMessagePath: '/dev/termination-log',
    terminationMessagePolicy: 'File',
    ...(isFixed ? { imagePullPolicy: 'IfNotPresent' } : {}),
  };
}

export function withContainerDefaults(spec: Json): Json {
  return withContainers(spec, (container) => ({ ...defaultsOf(container), ...container }));
}

export function withoutContainerDefaults<T extends Json>(spec: T): T {
  return withContainers(spec, (container) => {
    const defaults = defaultsOf(container);
    const nonDefault = Object.entries(container).filter(([field, value]) => defaults[field] !== value);
    return Object.fromEntries(nonDefault);
  });
}

function withContainers<T extends Json>(spec: T, change: (container: Json) => Json): T {
  const changed = containerFields.flatMap((field) =>
    Array.isArray(spec[field]) ? [[field, (spec[field] as Json[]).map(change)]] : [],
  );
  return { ...spec, ...Object.fromEntries(changed) };
}
