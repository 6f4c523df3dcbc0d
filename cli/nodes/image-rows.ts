/** Defines the `gantry image …` commands. Each is a row in the CLI's command table. */

import type { CommandRow } from '../command.ts';
import type { CommandFlag } from '../command-flags.ts';

const onNode: CommandFlag = {
  flags: '--node <name>',
  description: 'limit the command to this node; may be repeated',
  repeatable: true,
};

export const imageRows: readonly CommandRow[] = [
  {
    name: 'image list',
    summary: 'list the images on the nodes, with their size and the tasks that use them',
    flags: [onNode],
    load: async () => (await import('./image.ts')).listImages,
  },
  {
    name: 'image load',
    arguments: '[archive...]',
    summary: 'load images from archives onto the nodes',
    flags: [
      {
        flags: '-f, --filename <archive>',
        repeatable: true,
        description: 'OCI or Docker archive, plain or compressed; may be repeated',
      },
      { flags: '--as <name>', description: 'name to give the image, overriding any name in the archive' },
      onNode,
    ],
    load: async () => (await import('./image.ts')).loadImages,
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
    load: async () => (await import('./image.ts')).saveImage,
  },
  {
    name: 'image pull',
    arguments: '<image...>',
    summary: "pull images onto the nodes, with the nodes' registry credentials",
    flags: [onNode],
    load: async () => (await import('./image.ts')).pullImages,
  },
  {
    name: 'image prune',
    summary: 'remove images that no task uses',
    flags: [onNode],
    load: async () => (await import('./image.ts')).pruneImages,
  },
];
