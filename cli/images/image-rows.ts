/** Defines `gantry build` and the `gantry image …` commands. Each is a row in the CLI's command table. */

import type { CommandRow } from '../command.ts';
import { allNamespaces, type CommandFlag } from '../command-flags.ts';

const onNode: CommandFlag = {
  flags: '--node <name>',
  description: 'limit the command to this node; may be repeated',
  repeatable: true,
};

export const imageRows: readonly CommandRow[] = [
  {
    name: 'build',
    arguments: '[directory]',
    summary: 'build an image from a Dockerfile, and store it in the cluster',
    examples: [
      '  gantry build -t shop:2 .',
      '  gantry build -t shop:2 -f deploy/Dockerfile --target server --build-arg VERSION=2 .',
      '  GANTRY_BUILDER=cluster gantry build -t shop:2 .    # in a task; local builds on this machine',
    ].join('\n'),
    flags: [
      {
        flags: '-t, --tag <name>',
        description: 'name of the image, such as shop:2; may be repeated',
        repeatable: true,
      },
      {
        flags: '-f, --file <file>',
        description: "Dockerfile to use instead of the directory's, or - for standard input",
      },
      {
        flags: '--build-arg <name=value>',
        description: 'value of an ARG; may be repeated',
        repeatable: true,
      },
      { flags: '--target <stage>', description: 'stage to build instead of the last one' },
      {
        flags: '--secret <spec>',
        description:
          'secret for RUN --mount=type=secret: id=ID,src=FILE or id=ID,env=VARIABLE; may be repeated',
        repeatable: true,
      },
      {
        flags: '--label <name=value>',
        description: 'label to set on the image; may be repeated',
        repeatable: true,
      },
      { flags: '--no-cache', description: 'run every instruction again' },
      { flags: '--pull', description: 'check registries for newer base images' },
      {
        flags: '--network <mode>',
        description: 'network of RUN instructions',
        choices: ['host', 'none'],
        default: 'host',
      },
      { flags: '--platform <os/arch>', description: "platform to build for instead of the builder's" },
      { flags: '-q, --quiet', description: "print only the image's name and digest" },
    ],
    load: async () => (await import('./build.ts')).build,
  },
  {
    name: 'image list',
    summary: 'list the images on the nodes, and those that the namespace stores in the cluster',
    flags: [onNode, { flags: '--stored', description: 'list only the stored images' }, allNamespaces],
    load: async () => (await import('./stored-images.ts')).listImages,
  },
  {
    name: 'image load',
    arguments: '[archive...]',
    summary:
      "load archives onto the present nodes, for cases that 'gantry build' and 'gantry image copy' do not cover",
    flags: [
      {
        flags: '-f, --filename <archive>',
        repeatable: true,
        description: 'OCI or Docker archive, plain or compressed; may be repeated',
      },
      { flags: '--as <name>', description: 'name to give the image, overriding any name in the archive' },
      onNode,
    ],
    load: async () => (await import('./node-images.ts')).loadImages,
  },
  {
    name: 'image save',
    arguments: '<image>',
    summary: 'save an image to an archive, reading it from the first node that has it',
    flags: [
      { flags: '-o, --output <file>', description: 'archive to write' },
      {
        flags: '--format <form>',
        description: 'archive format: oci-archive or docker-archive',
        default: 'oci-archive',
      },
      onNode,
    ],
    load: async () => (await import('./node-images.ts')).saveImage,
  },
  {
    name: 'image pull',
    arguments: '<image...>',
    summary: "pull images onto the nodes, with the nodes' registry credentials",
    flags: [onNode],
    load: async () => (await import('./node-images.ts')).pullImages,
  },
  {
    name: 'image copy',
    arguments: '<image...>',
    summary:
      "copy images from their registries into the cluster, with this machine's network and credentials",
    load: async () => (await import('./stored-images.ts')).copyImages,
  },
  {
    name: 'image delete',
    arguments: '<image...>',
    summary: 'delete stored images, by tag or digest',
    flags: [{ flags: '--force', description: 'delete an image even if a workload uses it' }],
    load: async () => (await import('./stored-images.ts')).deleteImages,
  },
  {
    name: 'image prune',
    summary: 'remove images that no task uses from the nodes, including loaded ones',
    flags: [
      onNode,
      {
        flags: '--stored',
        description: "instead, delete unused stored images that have no tag, and free the registry's space",
      },
      allNamespaces,
      {
        flags: '--build-cache',
        description: "instead, delete this machine's cache of base images and layers",
      },
    ],
    load: async () => (await import('./stored-images.ts')).pruneImages,
  },
];
