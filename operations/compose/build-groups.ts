/** Finds the distinct builds of a Compose project. An app, its worker and its migration often share one. */
import { posix, resolve } from 'node:path';
import { parseReference } from '../../api/kinds/tasks/image-reference.ts';
import { shellWord } from '../../lib/shell-quote.ts';
import { shownPath } from './file/local-file.ts';
import type { Project } from './file/project.ts';
import type { Build, ComposeService } from './file/service.ts';
import { objectName } from './objects/compose-object.ts';

export interface BuildGroup {
  /** The first service of the file that has this build. */
  name: string;
  build: Build;
  tags: string[];
  /** The services that run the image, including those that only name one of its tags. */
  users: ComposeService[];
}

/** Returns the name of the image that the service pulls or builds. */
export function imageNameOf({ name, image, fields }: ComposeService, project: Project): string {
  if (image && fields.image && !parseReference(image))
    throw fields.image.error(`${JSON.stringify(image)} is not a valid image name`);
  return image ?? objectName(`${project.name}-${name}`);
}

export function buildGroups(project: Project): BuildGroup[] {
  const position = ({ name }: ComposeService): number => project.serviceNames.indexOf(name);
  const services = project.services.toSorted((left, right) => position(left) - position(right));
  const groups = new Map<string, BuildGroup>();
  for (const service of services) {
    const { name, build } = service;
    if (!build) continue;
    const secrets = build.secrets.map(({ source, target }) => [source, target]);
    const key = JSON.stringify({ ...build, secrets, at: undefined, tags: undefined });
    const group = groups.get(key) ?? { name, build, tags: [imageNameOf(service, project)], users: [] };
    // Each tag costs a push, so a later service with the same build adds a tag only if the file names its image.
    const named = service.image ? [imageNameOf(service, project)] : [];
    group.tags = [...new Set([...group.tags, ...named, ...build.tags])];
    group.users.push(service);
    groups.set(key, group);
  }
  const short = (image = ''): string => image.replace(/:latest$/, '');
  for (const { tags, users } of groups.values()) {
    const names = [...tags, ...users.map((user) => imageNameOf(user, project))].map(short);
    users.push(...services.filter(({ build, image }) => !build && names.includes(short(image))));
  }
  return [...groups.values()];
}

/** Returns the `gantry build` command that builds the group's image. */
export function buildCommand({ build, tags }: BuildGroup, { definitions }: Project): string {
  const flag = (name: string, ...values: (string | undefined)[]): string[] =>
    values.flatMap((value) => (value === undefined ? [] : [name, value]));
  const pairs = (values: Record<string, string>): string[] =>
    Object.entries(values).map((pair) => pair.join('='));
  const secrets = build.secrets.map((mount) => {
    const secret = definitions.file('secrets', mount);
    const file = 'path' in secret && secret.path ? shownPath(secret.path) : 'FILE';
    return `id=${posix.basename(mount.target)},src=${file}`;
  });
  const words = [
    ...flag('-t', ...tags),
    ...flag(
      '-f',
      build.dockerfileInline ? '-' : build.dockerfile && shownPath(resolve(build.context, build.dockerfile)),
    ),
    ...flag('--target', build.target),
    ...flag('--network', build.network),
    ...flag('--build-arg', ...pairs(build.args)),
    ...flag('--label', ...pairs(build.labels)),
    ...flag('--secret', ...secrets),
    shownPath(build.context),
  ];
  const input = build.dockerfileInline ? `printf %s ${shellWord(build.dockerfileInline)} | ` : '';
  return `${input}gantry build ${words.map(shellWord).join(' ')}`;
}
