import { expect, test } from 'vitest';
import { tlsVariants } from './postgres-tls.ts';

test.each([
  ['postgres://belay@pg.example.com/belay', {}, 'verify-full'],
  ['postgres://belay@192.0.2.7/belay?sslmode=', {}, 'verify-full'],
  ['postgres://belay@pg.example.com/belay?uselibpqcompat=true', {}, 'verify-full'],
  ['postgres://belay@localhost/belay?host=pg.example.com', {}, 'verify-full'],
  ['postgres:///belay', { PGHOST: 'pg.example.com' }, 'verify-full'],
  ['postgres://belay@pg.example.com/belay?sslmode=disable', {}, 'disable'],
  ['postgres://belay@pg.example.com/belay', { PGSSLMODE: 'disable' }, null],
  ['postgres://belay@localhost/belay', {}, null],
  ['postgres://belay@[::1]/belay', {}, null],
  ['postgres:///belay?host=/run/postgresql', {}, null],
  ['postgres://belay@%2Frun%2Fpostgresql/belay', {}, null],
])('%s with %o has the sslmode %s', (url, env, mode) => {
  const modes = tlsVariants(new URL(url), env).map((each) => new URL(each).searchParams.get('sslmode'));
  expect(modes).toEqual([mode]);
});
