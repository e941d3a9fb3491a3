import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { goalConfig } from '../../test/support/channel/facts.ts';
import { list, text } from '../protocol/schema.ts';
import { decodeAsk, decodeError, decodeGoalConfig, decodeMessage, encodeGoalConfig } from './protocol.ts';
import { decode } from './wire.ts';

const as = { user: 'u', db: 'admin', password: 'hunter2' };
const run = (command: object): unknown =>
  decodeAsk('run', {
    serviceId: 's',
    command,
    timeoutMillis: 1,
    stepId: 'a',
    fence: { lease: 'l', epoch: 1 },
  });

test('unknown fields are kept and passwords become secrets', () => {
  const request = run({ kind: 'verifyLogin', as, added: 1 });
  expect(request).toMatchObject({ command: { added: 1 } });
  expect(inspect(request, { depth: null })).not.toContain('hunter2');
  const cached = { ...encodeGoalConfig(goalConfig('m')), added: 1 };
  expect(encodeGoalConfig(decodeGoalConfig(cached))).toEqual(cached);
});

test.each([
  [{ kind: 'hunter2' }, 'kind'],
  [{ kind: 'verifyLogin', as: 'hunter2' }, 'as'],
  [{ kind: 'verifyLogin', as: { ...as, password: ['hunter2'] } }, 'as.password'],
])('an error names the field and omits its value: %j', (command, path) => {
  expect(() => run(command)).toThrow(new RegExp(`^request.command.${path}: (?!.*hunter2)`));
});

test('a reply needs no result', () => {
  expect(decodeMessage('{"t":"reply","id":1}')).toEqual({ t: 'reply', id: 1 });
});

test('validation stops at the first error', () => {
  const seen: string[] = [];
  expect(() => decode(list(text.refine((item) => seen.push(item))), ['a', 1, 'b'], 'items')).toThrow(
    'items[1]',
  );
  expect(seen).toEqual(['a']);
});

test("a peer's error carries only the validated fields", () => {
  const sent = {
    code: 'Refused',
    message: 'no',
    retry: 'never',
    fix: 'wait',
    problems: 5,
    cause: 'x',
  } as const;
  const error = decodeError(sent);
  expect(error).toMatchObject({ code: 'Refused', retry: 'never', fix: 'wait', problems: [] });
  expect(error.cause).toBeUndefined();
});
