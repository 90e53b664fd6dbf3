/** The HTTP servers of peers in this thread. They close with their peers, not with the application's servers. */
export const ownServers = new WeakSet<object>()
