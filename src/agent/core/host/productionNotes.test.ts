import { expect, test } from 'vitest';
import { productionFacts, productionWarnings } from './productionNotes.ts';

test('each deviation is reported once, and correct or unreadable settings are not', () => {
  const files: Record<string, string> = {
    '/proc/sys/vm/swappiness': '60\n',
    '/proc/sys/vm/max_map_count': '1048576\n',
    '/proc/self/limits': 'Max processes   unlimited   unlimited\nMax open files   1024   4096   files\n',
  };
  const hugePages = { id: 1, message: 'huge pages' };
  const startup = [{ id: 22_184, message: 'rlimits too low' }, hugePages, hugePages];
  expect(productionWarnings('/nonexistent', startup, (path) => files[path] ?? null)).toMatchObject([
    { code: 'KernelSetting', fix: expect.stringContaining('vm.swappiness=1') },
    { message: 'the limit on open files is 1024, so a member can crash with fewer than 460 collections' },
    { code: 'StartupWarning', message: 'huge pages' },
  ]);
});

test.each<[string, Record<string, string>, boolean]>([
  ['the service', { '/proc/self/cgroup': '0::/system.slice/belay-agent.service\n' }, true],
  ['a container', { '/.dockerenv': '' }, false],
  ['a command', {}, false],
])('an agent that %s has started advises only a command that works there', (_, files, tunesKernel) => {
  const startup = [
    { id: 22_178, message: 'huge pages' },
    { id: 22_138, message: 'root user' },
  ];
  const [hugePages, root] = productionWarnings('/nonexistent', startup, (path) => files[path] ?? null);
  expect(hugePages?.fix.includes('--tune-kernel')).toBe(tunesKernel);
  expect(root?.fix).toMatch(/^run the agent as an ordinary user/);
});

test('the facts name the network mounts, the missing settings, and how the agent was started', () => {
  const factsOf = (files: Record<string, string>) => productionFacts((path) => files[path] ?? null);
  const mounts = [
    '1 0 8:1 / / rw - ext4 /dev/sda1 rw',
    '2 1 0:50 / /mnt/my\\040backups rw - nfs4 nas:/backups rw',
    '3 1 0:51 / /proc/fs/nfsd rw - nfsd nfsd rw',
  ];
  expect(factsOf({ '/proc/self/mountinfo': mounts.join('\n'), '/proc/sys/vm/swappiness': '60\n' })).toEqual({
    startedBy: 'command',
    networkMounts: ['/mnt/my backups'],
    wantedSysctls: ['vm.swappiness=1'],
  });
  expect(factsOf({ '/.dockerenv': '' }).startedBy).toBe('container');
  expect(factsOf({ '/proc/self/cgroup': '0::/system.slice/belay-agent.service\n' }).startedBy).toBe(
    'service',
  );
});
