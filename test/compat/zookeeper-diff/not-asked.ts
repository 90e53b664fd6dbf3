/**
 * The requests that the comparison leaves out, because a peer answers them differently on purpose,
 * or because ZooKeeper itself has more than one answer. docs/internals/zookeeper-parity.md has the reasons.
 * `npm run suite -- zookeeper-diff --not-asked` prints this list.
 */
export const notAsked: readonly string[] = [
  'ACLs with unknown permission bits, or with null as scheme or id',
  'requests that are sent before an earlier setAcl is answered',
  'SASL',
  'the data of /zookeeper/config',
  'writes that exceed a hard quota of bytes, or one of znodes within a burst or a multi',
  'setData of the limits and stats of quotas, and values that are no numbers',
  'reconnecting with a wrong password while the client of the session is connected',
  'reconnecting with another timeout',
  'requests after one that ends the connection',
  'null as path in a multi or a multiRead, or in a create with an invalid mode',
  'getAllChildrenNumber of the empty path',
  'a TTL below 0 with a mode without TTL, which ends the server of ZooKeeper',
  'createContainer with the flags of an ephemeral',
  'everything that expires: containers, TTLs, silent sessions',
]
