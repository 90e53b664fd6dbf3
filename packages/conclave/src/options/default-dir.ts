/** The data directory of `join`, in which the command line also looks for a peer. */
export const defaultDir = '.conclave'
