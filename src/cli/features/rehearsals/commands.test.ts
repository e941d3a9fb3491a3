import { expect, test } from 'vitest';
import type { SlowQuery, SuggestedIndex } from '../../../protocol/queries.ts';
import { suggestedChanges } from '../../../protocol/queryText.ts';
import type { Context } from '../../core/context.ts';
import { verifyCommand } from '../queries/commands.ts';
import { changeOf } from './commands.ts';

const changes = (options: object): ReturnType<typeof changeOf> =>
  changeOf({} as Context, 'orders', { collection: 'd.c', raiseFcv: true, ...options });

test('a suggestion is rehearsed under its own name, because another index may have the default one', () => {
  const indexes: SuggestedIndex[] = [
    { name: 'a_1', key: '{"a": 1}', unhide: false },
    { name: 'old', key: '{"h": 1}', unhide: true },
    { name: 'b_1_2', key: '{"b": 1}', unhide: false },
  ];
  const query = { namespace: 'd.c', indexes } as unknown as SlowQuery;
  expect(suggestedChanges(query).map(({ options }) => options)).toEqual([
    undefined,
    undefined,
    '{"name":"b_1_2"}',
  ]);
  expect(verifyCommand('default', 'orders', query)).toContain(
    `--create-index '{"a": 1}' --unhide-index old --create-index '{"b": 1}' --index-options '{}' --index-options '{"name":"b_1_2"}'`,
  );
});

test('index options are for all new indexes or for each', async () => {
  const createIndex = ['{a: 1}', '{b: 1}'];
  expect(await changes({ createIndex, indexOptions: ['x'], dropIndex: ['a_1'] })).toMatchObject({
    indexes: [{ action: 'Drop' }, { key: '{"a": 1}', options: 'x' }, { options: 'x' }],
  });
  expect(await changes({ createIndex, indexOptions: ['x', 'y'] })).toMatchObject({
    indexes: [{ options: 'x' }, { options: 'y' }],
  });
  await expect(changes({ createIndex, indexOptions: ['x', 'y', 'z'] })).rejects.toThrow('do not match');
});
