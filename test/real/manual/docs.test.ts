/** The manual and the examples on real MongoDB. Select one with `-t tasks/users.md`. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { commandsOf } from '../../support/markdown.ts';
import { DISASTER_RECOVERY, expectPageToRun, installation, isRun, PAGES, read } from '../../support/pages.ts';
import { ROOT } from '../../support/stack.ts';

const runnable = PAGES.filter((page) => commandsOf(read(page)).some(({ text }) => isRun(text)));

test.each(runnable.filter((page) => page !== 'README.md' && page !== DISASTER_RECOVERY))(
  '%s: every command does what the page shows',
  (page) => expectPageToRun(page),
);

/** A page already applies this example and waits until it is Ready. */
const coveredByPage = (file: string): boolean =>
  runnable.some((page) =>
    commandsOf(read(page)).some(
      ({ text }, i, all) =>
        text === `belay apply -f examples/${file}` &&
        /^belay wait .*--for Ready/.test(all[i + 1]?.text ?? ''),
    ),
  );
const examples = readdirSync(path.join(ROOT, 'examples')).filter(
  (file) => file.endsWith('.yaml') && !coveredByPage(file),
);

test.each(examples)('B1.2 B1.3 examples/%s becomes Ready', async (file) => {
  const stack = await installation();
  for (const name of file === 'user.yaml' ? ['replica-set.yaml', file] : [file]) {
    const applied = await stack.run('apply', '-f', path.join(ROOT, 'examples', name), '-o', 'name');
    const objects = [...applied.matchAll(/^(mongodb|mongodbusers)\/(\S+)$/gm)];
    expect(objects).not.toEqual([]);
    for (const [, plural, object = ''] of objects) await stack.untilPhase(object, 'Ready', 'default', plural);
  }
});
