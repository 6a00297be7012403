module oracle/template

go 1.27.0
