export type ShardingStep = {
  readonly kind: 'addShard';
  readonly replicaSet: string;
  readonly via: string;
  /** `set/host:port,…` */
  readonly shard: string;
};
