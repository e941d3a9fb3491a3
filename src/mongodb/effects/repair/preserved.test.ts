import { expect, test } from 'vitest';
import { PreservedFilesIndex } from './preserved.ts';

test("a database sees its preserved files on every host, as the hosts' reports change", () => {
  const reports = new Map();
  const report = (name: string, ...uids: string[]) =>
    reports.set(name, { facts: { name, preserved: uids.map((clusterUid) => ({ clusterUid })) } });
  report('b', 'shop', 'other');
  const index = new PreservedFilesIndex({
    hosts: () => [...reports.values()],
    host: (name) => reports.get(name) ?? null,
  });
  const hostsWithFiles = (volumesOnHostDisk = true) =>
    index
      .observe({ uid: 'shop', members: [{ host: 'a' }] } as never, { volumesOnHostDisk } as never)
      .preserved?.map(({ host }) => host);
  expect(hostsWithFiles()).toEqual(['b']);

  report('a', 'shop');
  index.hostChanged('a');
  expect(hostsWithFiles()).toEqual(['a', 'b']);
  expect(hostsWithFiles(false)).toEqual(['a']);

  report('a');
  reports.delete('b');
  for (const host of ['a', 'b']) index.hostChanged(host);
  expect(hostsWithFiles()).toBeUndefined();
});
