// Judge reads a history of ConfigMap operations from stdin and checks that it is linearizable, with
// the changes that a watch saw. If not, it prints the end of the longest linearization and the operations
// that cannot follow it, writes an HTML report to the path in its argument, and exits with 1.
package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// searchTimeout bounds the search. A history of a few hundred operations takes milliseconds.
const searchTimeout = 60 * time.Second

// contextOperations is how many operations are printed on each side of a contradiction.
const contextOperations = 8

func main() {
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(reportPath string) error {
	history, err := readHistory(os.Stdin)
	if err != nil {
		return err
	}
	for _, part := range partitionByName(history) {
		model := modelOf(part)
		result, info := porcupine.CheckOperationsVerbose(model, part, searchTimeout)
		if result == porcupine.Ok {
			continue
		}
		name := part[0].Input.(request).Name
		if err := porcupine.VisualizePath(model, info, reportPath); err != nil {
			return err
		}
		return fmt.Errorf("the history of %s is %s: see %s\n%s", name, verdict(result), reportPath, contradiction(part, info))
	}
	return nil
}

func verdict(result porcupine.CheckResult) string {
	if result == porcupine.Unknown {
		return fmt.Sprintf("undecided after %s", searchTimeout)
	}
	return "not linearizable"
}

// contradiction formats the end of the longest linearization and the earliest operations outside it.
func contradiction(part []porcupine.Operation, info porcupine.LinearizationInfo) string {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	explained := map[int]bool{}
	var text strings.Builder
	text.WriteString("linearizable up to:\n")
	for position, index := range longest {
		explained[index] = true
		if position+contextOperations >= len(longest) {
			text.WriteString(formatOperation(part[index]))
		}
	}
	text.WriteString("cannot be followed by:\n")
	remaining := contextOperations
	for index, operation := range part {
		if !explained[index] && remaining > 0 {
			text.WriteString(formatOperation(operation))
			remaining--
		}
	}
	return text.String()
}

func formatOperation(operation porcupine.Operation) string {
	return fmt.Sprintf("  client %d: %s\n", operation.ClientId, describe(operation.Input.(request), operation.Output.(answer)))
}
