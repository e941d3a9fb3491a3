import { expect, test } from 'vitest';
import { archiveTargets } from './distributions.ts';

test.each([
  ['ID=debian;VERSION_ID="13";VERSION_CODENAME=trixie', 'trixie bookworm jammy glibc2.35', 'debian12'],
  ['ID=debian;VERSION_ID="11";VERSION_CODENAME=bullseye', 'bullseye focal glibc2.17', 'debian11'],
  [
    'ID=ubuntu;ID_LIKE=debian;VERSION_ID="26.04";UBUNTU_CODENAME=resolute',
    'noble jammy glibc2.35',
    'ubuntu2404',
  ],
  ['ID=ubuntu;ID_LIKE=debian;VERSION_ID="23.10";UBUNTU_CODENAME=mantic', 'jammy glibc2.35', 'ubuntu2204'],
  [
    'ID=linuxmint;ID_LIKE="ubuntu debian";VERSION_ID="21.3";UBUNTU_CODENAME=jammy',
    'jammy glibc2.35',
    'ubuntu2204',
  ],
  ['ID="rocky";ID_LIKE="rhel centos fedora";VERSION_ID="9.4"', 'ol9 glibc2.17', 'rhel93'],
  ['ID="almalinux";ID_LIKE="rhel centos fedora";VERSION_ID="8.10"', 'ol8 glibc2.17', 'rhel8'],
  ['ID="ol";ID_LIKE="fedora";VERSION_ID="9.5"', 'ol9 glibc2.17', 'rhel90'],
  ['ID=fedora;VERSION_ID=42;VERSION_CODENAME=""', 'ol10 ol9 glibc2.35', 'rhel93'],
  ['ID="amzn";ID_LIKE="fedora";VERSION_ID="2023"', 'ol2023 ol9 glibc2.17', 'amazon2023'],
  ['ID="sles";ID_LIKE="suse";VERSION_ID="15.6"', 'glibc2.17', 'suse15'],
  ['ID=arch', 'noble jammy glibc2.35', 'ubuntu2404'],
])('the archives for %s', (osRelease, percona, community) => {
  const targets = archiveTargets(undefined, osRelease.replaceAll(';', '\n'));
  expect(targets.percona.join(' ')).toBe(percona);
  expect(targets.community).toContain(community);
});

test('an unknown system is refused with the alternatives, and can be overridden', () => {
  expect(() => archiveTargets(undefined, 'ID=gentoo')).toThrow(/gentoo.*micromamba.*BELAY_INSTALL_OS/);
  expect(() => archiveTargets('rhel', 'ID=fedora')).toThrow('rhel9');
  expect(archiveTargets('ubuntu2204', 'ID=gentoo').community).toEqual(['ubuntu2204']);
});
