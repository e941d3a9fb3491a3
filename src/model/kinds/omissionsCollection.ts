/** This collection in `admin` has every omitted TTL, and each other list that is too long for a status. */
export const OMISSIONS_COLLECTION = 'belayOmissions';
