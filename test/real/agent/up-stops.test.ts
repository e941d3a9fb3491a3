import * as fs from 'node:fs';
import { beforeAll, test } from 'vitest';
import { documentOf } from '../../support/backups.ts';
import { IMAGE } from '../../support/container.ts';
import {
  DATA,
  EXECUTABLE,
  prepareMachine,
  SLOW,
  SPEC,
  STORAGE,
  stopDuring,
} from '../../support/daemonStops.ts';
import { CONTROL, isolated } from '../../support/namespaces.ts';

isolated('belay up', import.meta.filename, () => {
  beforeAll(prepareMachine);
  const command = [
    EXECUTABLE,
    'up',
    '--data',
    DATA,
    '--address',
    CONTROL,
    '--apply',
    '/run/belay.yaml',
    '--bin-dir',
    IMAGE.mongodb,
  ];
  beforeAll(() => {
    const documents = [...STORAGE, documentOf('MongoDB', 'shop', SPEC)];
    fs.writeFileSync('/run/belay.yaml', documents.map((each) => JSON.stringify(each)).join('\n---\n'));
  });

  test('in a container', SLOW, () =>
    stopDuring({ isContainer: true, command: [...command, '--container'] }, ['snapshot', 'SIGTERM']),
  );

  test('in a terminal', SLOW, () => stopDuring({ command }, ['any', 'SIGTERM'], ['compaction', 'SIGKILL']));
});
