/** The examples that no page runs. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { commandsOf } from '../../support/markdown.ts';
import { installation, PAGES, read } from '../../support/pages.ts';
import { ROOT } from '../../support/stack.ts';

/** A page already applies this example and waits until it is Ready. */
const coveredByPage = (file: string): boolean =>
  PAGES.some((page) =>
    commandsOf(read(page)).some(
      ({ text }, i, all) =>
        text === `belay apply -f examples/${file}` &&
        /^belay wait .*--for Ready/.test(all[i + 1]?.text ?? ''),
    ),
  );
// The README's tour applies user.yaml.
const examples = readdirSync(path.join(ROOT, 'examples')).filter(
  (file) => file.endsWith('.yaml') && file !== 'user.yaml' && !coveredByPage(file),
);

test.each(examples)('B1.2 B1.3 examples/%s becomes Ready', async (file) => {
  const stack = await installation();
  const applied = await stack.run('apply', '-f', path.join(ROOT, 'examples', file), '-o', 'name');
  const objects = [...applied.matchAll(/^(mongodb|mongodbusers)\/(\S+)$/gm)];
  expect(objects).not.toEqual([]);
  for (const [, plural, object = ''] of objects) await stack.untilPhase(object, 'Ready', 'default', plural);
});
