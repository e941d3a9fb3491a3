/** The processors that Belay supports, and how to tell which of them a file is for. */
import { closeSync, globSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../base/attempt.ts';

/** By Node's name. MongoDB and Percona use the kernel's name, restic and rclone use Go's, and an executable has ELF's number. */
export const PROCESSORS = {
  x64: { kernel: 'x86_64', go: 'amd64', elf: 62 },
  arm64: { kernel: 'aarch64', go: 'arm64', elf: 183 },
} as const;
export type Processor = (typeof PROCESSORS)[keyof typeof PROCESSORS];

export const OWN_PROCESSOR: Processor = PROCESSORS[process.arch === 'arm64' ? 'arm64' : 'x64'];

const OTHERS = Object.values(PROCESSORS).filter((processor) => processor !== OWN_PROCESSOR);

/** Whether an archive's name says that it is for another processor than this host's. */
export const isForeignArchive = (name: string): boolean =>
  OTHERS.some(({ kernel, go }) => name.includes(kernel) || name.includes(go));

/** The processor of the build in this directory, if it is not this host's. A volume can move between the two kinds of node. */
export function foreignProcessorOf(directory: string): Processor | undefined {
  for (const file of globSync(['bin/*', '*'], { cwd: directory })) {
    const machine = attempt(() => machineOf(join(directory, file)), undefined);
    if (machine !== undefined) return OTHERS.find(({ elf }) => elf === machine);
  }
  return undefined;
}

/** `e_machine` of an ELF file. */
function machineOf(file: string): number | undefined {
  const header = Buffer.alloc(20);
  const descriptor = openSync(file, 'r');
  try {
    readSync(descriptor, header);
  } finally {
    closeSync(descriptor);
  }
  return header.toString('latin1', 0, 4) === '\x7fELF' ? header.readUInt16LE(18) : undefined;
}
