package main

// object is the state of one ConfigMap. Revisions only increase, even across deletion and recreation.
type object struct {
	Exists   bool
	Value    int
	Revision int64
	// Unobserved means that no client has seen this state yet. Its true revision is greater than Revision.
	Unobserved bool
}

// step reports whether the answer is legal in this state, and returns the next state.
func step(before object, request request, answer answer) (bool, object) {
	after, written := apply(before, request)
	switch answer.Outcome {
	case "unknown":
		return true, after
	case "missing":
		return !before.Exists && request.Verb != "create", before
	case "exists":
		return before.Exists && request.Verb == "create", before
	case "conflict":
		return before.Exists && (request.Verb != "put" || !hasRevision(before, request.AtRevision)), before
	case "done":
		return checkSuccess(before, after, written, request, answer)
	}
	return false, before
}

// apply returns the state after the request, and whether the request changed it.
func apply(before object, request request) (object, bool) {
	changed := object{Exists: true, Value: request.Value, Revision: before.Revision, Unobserved: true}
	switch request.Verb {
	case "create":
		if !before.Exists {
			return changed, true
		}
	case "put":
		if hasRevision(before, request.AtRevision) && before.Value != request.Value {
			return changed, true
		}
	case "patch":
		if before.Exists && before.Value != request.Value {
			return changed, true
		}
	case "delete":
		return object{Revision: before.Revision}, before.Exists
	}
	return before, false
}

// checkSuccess checks a successful answer, which contains the new object after a write and the existing
// one otherwise.
func checkSuccess(before, after object, written bool, request request, answer answer) (bool, object) {
	if written && request.Verb != "delete" {
		after.Revision, after.Unobserved = answer.Revision, false
		return answer.Value == request.Value && answer.Revision > before.Revision, after
	}
	if request.Verb == "delete" && answer.Revision == 0 {
		return before.Exists, after
	}
	observed, matches := observe(before, answer)
	switch request.Verb {
	case "create":
		return false, before
	case "put":
		return matches && hasRevision(before, request.AtRevision), observed
	case "delete":
		return matches, object{Revision: answer.Revision}
	}
	return matches, observed
}

// observe compares the object with the one in an answer and adopts that revision.
func observe(before object, answer answer) (object, bool) {
	observed := object{Exists: true, Value: answer.Value, Revision: answer.Revision}
	if before.Unobserved {
		return observed, before.Exists && before.Value == answer.Value && answer.Revision > before.Revision
	}
	return observed, before == observed
}

// hasRevision reports whether the object has this revision. No client can know an unobserved one.
func hasRevision(object object, revision int64) bool {
	return object.Exists && !object.Unobserved && object.Revision == revision
}
