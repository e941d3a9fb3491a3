/** `belay setup agent --tune-kernel`. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { recommendedSysctls, sysctlFile } from '../../../agent/core/host/productionNotes.ts';
import { compareSeries } from '../../../model/mongodb/series.ts';
import { atomicWrite, readText } from '../../../system/files.ts';
import { setupFailed } from './system.ts';

/** Sorted after the distributions' files, which include 99-sysctl.conf. */
const SYSCTL_FILE = '/etc/sysctl.d/zz-belay.conf';
const HUGE_PAGES_FILE = '/etc/tmpfiles.d/belay-huge-pages.conf';

/** The allocator of MongoDB 8.0 benefits from transparent huge pages, and that of earlier releases suffers. */
const hugePagesFor = (series: string): Readonly<Record<string, string>> =>
  compareSeries(series, '8.0') >= 0
    ? { enabled: 'always', defrag: 'defer+madvise', 'khugepaged/max_ptes_none': '0' }
    : { enabled: 'never', defrag: 'never' };

/** Changes the settings below `root`, now and at every boot. Returns a line for the user. */
export function tuneKernel(series: string, root: string): string {
  const sysctls = recommendedSysctls((file) => readText(join(root, file)));
  const hugePages = Object.entries(hugePagesFor(series))
    .map(([name, value]) => ({ file: `/sys/kernel/mm/transparent_hugepage/${name}`, value }))
    .filter(({ file }) => existsSync(join(root, file)));
  for (const { file, value } of [
    ...sysctls.map(({ name, value }) => ({ file: sysctlFile(name), value })),
    ...hugePages,
  ])
    try {
      writeFileSync(join(root, file), `${value}\n`);
    } catch (error) {
      throw setupFailed(
        `cannot set ${file} to ${value}: ${(error as NodeJS.ErrnoException).code}`,
        'in a container, change the settings on its host, and omit --tune-kernel',
      );
    }
  const save = (file: string, lines: readonly string[]): void => {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    atomicWrite(
      join(root, file),
      `# Written by belay setup agent --tune-kernel ${series}\n${lines.join('\n')}\n`,
    );
  };
  save(
    SYSCTL_FILE,
    sysctls.map(({ name, value }) => `${name}=${value}`),
  );
  save(
    HUGE_PAGES_FILE,
    hugePages.map(({ file, value }) => `w ${file} - - - - ${value}`),
  );
  return `tuned the kernel for MongoDB ${series}; the settings are in ${SYSCTL_FILE} and ${HUGE_PAGES_FILE}\n`;
}
