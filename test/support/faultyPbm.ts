/** A `pbm` that changes Belay's copy of the oplog just before a restore, as a release with a faulty replay would. */
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import type { PbmBuild } from '../../src/install/pbm/installer.ts';

/** The order in which the thirds of the oplog are replayed. */
const FAULTS = { none: [0, 1, 2], reorder: [0, 2, 1] };
export type Fault = keyof typeof FAULTS;

/** Writes the executables to `directory`, for PATH. The oplog must be on a filesystem. */
export function faultyPbm(real: PbmBuild, directory: string): (fault: Fault, storage: string) => void {
  mkdirSync(directory, { recursive: true });
  symlinkSync(join(real.directory, 'pbm-agent'), join(directory, 'pbm-agent'));
  const plan = join(directory, 'fault.json');
  const script = `[ "$1" != restore ] || '${process.execPath}' '${import.meta.filename}' '${plan}' || exit`;
  writeFileSync(join(directory, 'pbm'), `#!/bin/sh\n${script}\nexec '${real.directory}/pbm' "$@"\n`, {
    mode: 0o755,
  });
  return (fault, storage) => writeFileSync(plan, JSON.stringify({ fault, storage }));
}

if (import.meta.main) {
  const { fault, storage } = JSON.parse(readFileSync(process.argv[2]!, 'utf8')) as {
    fault: Fault;
    storage: string;
  };
  for (const path of globSync(`${storage}/**/belay-restore-*/*/*.zst`)) {
    const entries: Buffer[] = [];
    for (
      let rest = zstdDecompressSync(readFileSync(path));
      rest.length > 0;
      rest = rest.subarray(rest.readInt32LE())
    )
      entries.push(rest.subarray(0, rest.readInt32LE()));
    const third = Math.ceil(entries.length / 3);
    const replayed = FAULTS[fault].flatMap((part) => entries.slice(part * third, (part + 1) * third));
    writeFileSync(path, zstdCompressSync(Buffer.concat(replayed)));
  }
}
