import { expect, test } from 'vitest';
import { compileJsonpath } from './jsonpath.ts';

const item = (name: string, ready: string, members: number) => ({
  metadata: { name, labels: { 'example.com/team': `${name}-team` } },
  spec: { members, tags: ['a', 'b'] },
  status: { conditions: [{ type: 'Blocked' }, { type: 'Ready', status: ready }] },
});
const LIST = {
  kind: 'List',
  items: [item('orders', 'True', 3), item('cart', 'False', 1), { metadata: { name: 'new' } }],
};

test.each([
  ['{.kind}', 'List'],
  ['kind is {$.kind}!', 'kind is List!'],
  ['{.items[*].metadata.name}', 'orders cart new'],
  ['{..name}', 'orders cart new'],
  ['{.items[-1].metadata.name} {.items[-2].metadata.name}', 'new cart'],
  ['{.items[0:2].spec.members}', '3 1'],
  ['{.items[0,2].metadata.name}', 'orders new'],
  ['{.items[0].spec}', '{"members":3,"tags":["a","b"]}'],
  ['{.items[0].metadata.labels.example\\.com/team}', 'orders-team'],
  ["{.items[1].metadata.labels['example\\.com/team']}", 'cart-team'],
  ["{.items[0].spec['members','tags']}", '3 ["a","b"]'],
  ['{.items[*].status.conditions[?(@.type=="Ready")].status}', 'True False'],
  ['{.items[?(@.spec.members > 1)].metadata.name}', 'orders'],
  ["{.items[*].status.conditions[?(@.type=='Ready')].status}", 'True False'],
  ['{.missing.field}', ''],
  ['{range .items[*]}{.metadata.name}{"\\t"}{.spec.members}{"\\n"}{end}', 'orders\t3\ncart\t1\nnew\t\n'],
  ["{range .items[0:1]}{range .spec.tags}{@}{$.kind}{'}'}{end}{end}", 'aList}bList}'],
])('%s', (template, expected) => {
  expect(compileJsonpath(template)(LIST)).toBe(expected);
});

test.each([
  '',
  '.kind',
  '{.kind',
  '{end}',
  '{range .items[*]}',
  '{.items[x]}',
  '{.items[0}',
  '{.a b}',
  '{"\\q"}',
])('%j is refused', (template) => {
  expect(() => compileJsonpath(template)).toThrow('invalid jsonpath template');
});

test.each(['a,b', '*', '$', '~', '0:1', '?(a)', "it's", 'é'])('the name %s is no operator', (name) =>
  expect(compileJsonpath(`{.labels["${name}"]}`)({ labels: { a: 1, b: 2, [name]: 'found' } })).toBe('found'),
);
