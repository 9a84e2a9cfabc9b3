package main

import "github.com/anishathalye/porcupine"

// object is one ConfigMap between two operations. Revisions only grow, also from an object to its successor
// of the same name.
type object struct {
	Exists   bool
	Value    int
	Revision int64
	// Guessed says that a write of unknown outcome made this state: its revision is greater than Revision, and
	// no client has seen it.
	Unobserved bool
}

// model is a ConfigMap as Kubernetes promises it.
var model = porcupine.Model{
	Partition: partitionByName,
	Init:      func() interface{} { return object{} },
	Step: func(state, input, output interface{}) (bool, interface{}) {
		return step(state.(object), input.(request), output.(answer))
	},
	DescribeOperation: func(input, output interface{}) string {
		return describe(input.(request), output.(answer))
	},
}

// step says whether a master may answer so, and what is there afterwards.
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

// apply gives what the request makes of the object, and whether it changes anything.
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

// finish judges an answer with an object in it: the new one of a write, else the one that was there.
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

// see compares the object with what an answer shows of it, and learns its revision from that.
func observe(before object, answer answer) (object, bool) {
	observed := object{Exists: true, Value: answer.Value, Revision: answer.Revision}
	if before.Unobserved {
		return observed, before.Exists && before.Value == answer.Value && answer.Revision > before.Revision
	}
	return observed, before == observed
}

// isAt says whether the object has this revision. One that was guessed has not been seen by anybody.
func hasRevision(object object, revision int64) bool {
	return object.Exists && !object.Unobserved && object.Revision == revision
}
