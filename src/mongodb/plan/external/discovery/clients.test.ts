import { expect, test } from 'vitest';
import { directClients } from '../../../../protocol/clients.ts';
import { directClientsText } from './clients.ts';

const SHOP = { address: '192.0.2.1', application: 'shop' };
const REPORTS = { address: '192.0.2.1', application: 'reports' };

function textOf(connected: Readonly<Record<string, readonly (typeof SHOP)[]>>, hidden = ''): string | null {
  const hosts = Object.keys(connected);
  const rows = hosts.map((host, _id) => ({
    _id,
    host,
    votes: 1 as const,
    priority: 0,
    hidden: host === hidden,
  }));
  return directClientsText(rows, hosts, directClients(new Map(Object.entries(connected))));
}

test('a client of every visible member follows the set, and a client of one member is named', () => {
  expect(textOf({ a: [SHOP], b: [SHOP], c: [] }, 'c')).toBeNull();
  expect(textOf({ a: [SHOP], b: [SHOP], c: [REPORTS] }, 'c')).toMatch(/: reports at 192.0.2.1 \(c\)$/);
});

test('with one visible member, no client is said to be direct', () => {
  expect(textOf({ a: [SHOP], b: [] }, 'b')).toMatch(/can recognize them only .*; check shop at 192.0.2.1$/);
});
