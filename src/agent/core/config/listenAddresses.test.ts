import { expect, test } from 'vitest';
import { hasLostAddress, listenAddresses, listeningFacts, type MemberNetwork } from './listenAddresses.ts';

const PRIVATE = '10.0.0.5';
const PUBLIC = '203.0.113.5';

/** An address is on eth0 unless it is written as `INTERFACE ADDRESS`. */
const network = (declared: readonly string[] | null, ips: readonly string[], more = {}): MemberNetwork => ({
  declared,
  interfaces: ['lo 127.0.0.1', 'lo ::1', ...ips].map((text) => {
    const [ip = '', name = 'eth0'] = text.split(' ').reverse();
    return { name, ip };
  }),
  bindIp: null,
  inContainer: false,
  ...more,
});

// biome-ignore format: one row for each case
test.each<[string, MemberNetwork, readonly string[]]>([
  ['the private one of two addresses', network([PRIVATE], [PRIVATE, PUBLIC]), [PRIVATE]],
  ['a declared public address', network([PUBLIC], [PRIVATE, PUBLIC]), [PUBLIC]],
  ['IPv6', network(['fd00::5'], [PRIVATE, 'fd00::5', '2001:db8::5']), ['::1', 'fd00::5']],
  ['a name with both families', network(['2001:db8::5', PRIVATE], [PRIVATE, '2001:db8::5']), [PRIVATE]],
  ['NAT', network(['198.51.100.9'], [PRIVATE, PUBLIC, 'docker0 172.17.0.1']), [PRIVATE]],
  ['a name that resolves to 127.0.1.1', network(['127.0.1.1'], [PRIVATE, PUBLIC]), [PRIVATE, '127.0.1.1']],
  ['that name on a host without a private address', network(['127.0.1.1'], [PUBLIC, 'docker0 172.17.0.1']), ['127.0.1.1']],
  ['a private interface that is down', network([PRIVATE], [PUBLIC]), []],
  ['a container in two networks', network(['172.18.0.2'], ['172.18.0.2', '172.19.0.2', PUBLIC], { inContainer: true }), ['172.18.0.2', '172.19.0.2']],
  ['--bind-ip', network([PRIVATE], [PRIVATE, PUBLIC], { bindIp: [PUBLIC] }), [PUBLIC]],
])('the addresses of a new member: %s', (_, host, expected) => {
  expect(listenAddresses(['*', 'db1'], 'db1', host, [])).toEqual(expected);
});

test('a loopback address and a failure of DNS add no address', () => {
  const host = network(['127.0.0.2'], [PRIVATE, PUBLIC]);
  expect(listenAddresses(['*', '127.0.0.2'], '127.0.0.2', host, [])).toEqual(['127.0.0.2']);
  expect(listenAddresses(['*', 'db1'], 'db1', { ...host, declared: null }, ['127.0.0.1', PUBLIC])).toEqual([
    PUBLIC,
  ]);
});

test('all addresses are those of IPv4, unless the host or pod is reached over IPv6', () => {
  expect(listenAddresses(['*'], 'db1', network(null, [PRIVATE, '2001:db8::5']), [])).toEqual(['0.0.0.0']);
  expect(listenAddresses(['*'], 'db1', network(null, ['2001:db8::5']), [])).toEqual(['0.0.0.0', '::']);
});

test('only a member that no other host can reach has lost its address', () => {
  const lost = (host: MemberNetwork, bound = PRIVATE): boolean =>
    hasLostAddress('db1', host, ['127.0.0.1', bound]);
  expect(lost(network(['10.8.0.2'], [PRIVATE, '10.8.0.2']))).toBe(true);
  expect(lost(network(['198.51.100.9'], ['10.0.0.6']))).toBe(true);
  expect(lost(network(null, [PRIVATE, PUBLIC]), PUBLIC)).toBe(false);
  expect(lost(network(['198.51.100.9'], [PRIVATE, PUBLIC]), PUBLIC)).toBe(false);
  expect(lost(network([PRIVATE], ['10.1.0.5', PUBLIC]))).toBe(false);
  expect(lost(network([PUBLIC], [PRIVATE, PUBLIC], { bindIp: [PUBLIC] }))).toBe(false);
});

test('a member on all addresses reports those that are not declared', () => {
  const facts = (host: MemberNetwork) => listeningFacts('db1', host, ['0.0.0.0']);
  expect(facts(network([PRIVATE], [PRIVATE, PUBLIC, '2001:db8::5']))).toEqual({ undeclared: [PUBLIC] });
  expect(facts(network([PRIVATE], [PRIVATE]))).toEqual({ undeclared: [] });
  expect(facts(network([PRIVATE], [PRIVATE, PUBLIC], { bindIp: ['0.0.0.0'] }))).toEqual({
    undeclared: [PUBLIC],
    allByFlag: true,
  });
});
