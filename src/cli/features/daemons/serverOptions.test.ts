import { expect, test } from 'vitest';
import { maintenanceOf } from './serverOptions.ts';

test('C3.2 C6.1 Belay’s lock priority is independent of the gRPC endpoint', () => {
  expect(maintenanceOf({})).toEqual({});
  expect(maintenanceOf({ maintenancePriority: 20 })).toEqual({ maintenancePriority: 20 });
  expect(
    maintenanceOf({
      maintenanceListen: '127.0.0.1:2135',
      maintenanceTopology: 'ydb',
      maintenancePriority: -5,
    }),
  ).toEqual({
    maintenancePriority: -5,
    maintenance: { host: '127.0.0.1', port: 2135, compat: false, topology: 'ydb' },
  });
});

test('scopes are parsed, and wrong or unused ones are refused', () => {
  const parse = (...maintenanceScope: string[]): unknown =>
    maintenanceOf({ maintenanceListen: '127.0.0.1:2135', maintenanceScope }).maintenance?.scopes;
  expect(parse('mongodb', 'a=topology/ydb', 'b=mongodb/default/orders')).toEqual([
    { managed: null },
    { token: 'a', topology: 'ydb' },
    { token: 'b', managed: 'default/orders' },
  ]);
  expect(() => parse('mongodb/orders')).toThrow('is not a scope');
  expect(() => parse('a=mongodb', 'a=topology/ydb')).toThrow('twice for a');
  expect(() => maintenanceOf({ maintenanceStepDown: true })).toThrow('only to the gRPC endpoint');
});

test('C4.1 the fleet limit is a number, a percentage or both', () => {
  const parse = (text: string) => maintenanceOf({ maintenanceMaxUnavailable: text }).maintenanceLimit;
  expect(['5', '10%', '5,100%'].map(parse)).toEqual([
    { nodes: 5, percent: 0 },
    { nodes: 0, percent: 10 },
    { nodes: 5, percent: 100 },
  ]);
  for (const text of ['', '0', '5,', '101%', '-1', 'all'])
    expect(() => parse(text)).toThrow('is not a limit');
});
