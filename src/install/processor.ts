/** The processors that Belay supports, and their names in the vendors' files. */

/** By Node's name. MongoDB and Percona use the kernel's name, and restic and rclone use Go's. */
export const PROCESSORS = {
  x64: { kernel: 'x86_64', go: 'amd64' },
  arm64: { kernel: 'aarch64', go: 'arm64' },
} as const;
export type Processor = (typeof PROCESSORS)[keyof typeof PROCESSORS];

export const OWN_PROCESSOR: Processor = PROCESSORS[process.arch === 'arm64' ? 'arm64' : 'x64'];
